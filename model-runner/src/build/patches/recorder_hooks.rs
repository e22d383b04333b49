//! The edits with which the patches of `Record` insert calls of `recorder/src/hooks`.

use super::library_copy::{EditResult, LibraryCopy, any_of, expand};
use super::rewrite::{self, Function};

/// A statement that makes a function's caller the site of the operations below it.
pub(super) const ENTER: &str = "let _caller = H::Caller::get().enter();";

/// Returns an `impl` with a method that gives the channel in the field `owner`.
pub(super) fn accessor(generics_and_type: &str, owner: &str) -> String {
    format!(
        "impl{generics_and_type} {{ pub(crate) fn recorded(&self) -> &H::Channel {{ &self.{owner}.recorded }} }}"
    )
}

impl LibraryCopy {
    /// Adds the field `recorded` to the struct that has the counter `beside`.
    pub(super) fn add_field(
        &mut self,
        file: &str,
        beside: &str,
        ty: &str,
        value: &str,
    ) -> EditResult {
        let declaration = format!(" {beside}: AtomicUsize,");
        self.replace(
            file,
            &declaration,
            &format!("$0 pub(crate) recorded: {ty},"),
        )?;
        let initialiser = format!(" {beside}: AtomicUsize::new(");
        self.replace(file, &initialiser, &format!(" recorded: {value},$0"))
    }

    /// Like [`LibraryCopy::add_field`], for a channel. `kind` names a variant of `ChannelKind`.
    pub(super) fn add_channel(&mut self, file: &str, beside: &str, kind: &str) -> EditResult {
        let constructors = [
            "pub fn channel",
            "pub(crate) fn channel",
            "fn channel",
            "pub fn new(",
            "pub(crate) fn new",
            "unsafe fn new_",
        ];
        any_of(constructors.map(|start| self.track_caller(file, start)))?;
        self.add_field(
            file,
            beside,
            "H::Channel",
            &format!("H::Channel::new(H::ChannelKind::{kind})"),
        )
    }

    /// Makes the functions that begin with `start` pass on their caller's location.
    pub(super) fn track_caller(&mut self, file: &str, start: &str) -> EditResult {
        self.prefix(file, start, "")
    }

    /// Adds a first statement to functions.
    pub(super) fn prefix(&mut self, file: &str, start: &str, statement: &str) -> EditResult {
        self.rewrite_functions(file, start, |Function { head, output, body }| {
            let output = output.map(|ty| format!(" -> {ty}")).unwrap_or_default();
            format!("{head}{output}{{ {}{}", expand(statement), &body[1..])
        })
    }

    /// Makes functions return the expression `after`, which sees their `result`.
    pub(super) fn around(
        &mut self,
        file: &str,
        start: &str,
        before: &str,
        after: &str,
    ) -> EditResult {
        let before = expand(before);
        let after = expand(after);
        self.rewrite_functions(file, start, |Function { head, output, body }| {
            let output = output.unwrap_or("()");
            format!(
                "{head} -> {output}{{ {before} let result = (|| -> {output}{body})(); {after} }}"
            )
        })
    }

    /// Reports `wait` whenever a polling function returns `Pending`.
    pub(super) fn poll(&mut self, file: &str, start: &str, wait: &str) -> EditResult {
        self.around(
            file,
            start,
            &format!("let wait = {wait};"),
            "wait.polled(result, cx)",
        )
    }

    /// Reports `wait` while an `async fn` is pending.
    pub(super) fn wait(&mut self, file: &str, name: &str, wait: &str) -> EditResult {
        self.wrap_future(file, name, "'_, T", &format!("for_event({wait}, FUTURE)"))
    }

    /// Turns an `async fn`, which cannot know its caller, into a function that returns a `Waiting`.
    pub(super) fn wrap_future(
        &mut self,
        file: &str,
        name: &str,
        captures: &str,
        wrapper: &str,
    ) -> EditResult {
        let start = format!("pub async fn {name}(");
        self.rewrite_functions(file, &start, |Function { head, output, body }| {
            let head = head.replacen("async ", "", 1);
            let output = output.unwrap_or("()");
            let future = format!("async move {{ let output: {output} = {body}; output }}");
            let call = expand(&format!("H::Waiting::{wrapper}")).replace("FUTURE", &future);
            format!("{head} -> impl std::future::Future<Output = {output}> + use<{captures}> {{ {call} }}")
        })
    }

    /// Makes a generic `async fn` run a statement when it is called, while it still knows its caller.
    pub(super) fn prefix_async(
        &mut self,
        file: &str,
        name: &str,
        captures: &str,
        statement: &str,
    ) -> EditResult {
        let start = format!("pub async fn {name}<");
        self.rewrite_functions(file, &start, |Function { head, output, body }| {
            let head = head.replacen("async ", "", 1);
            let output = output.unwrap_or("()");
            let (output, bounds) = output.split_at(output.find("where").unwrap_or(output.len()));
            let future = format!("impl std::future::Future<Output = {output}> + use<{captures}>");
            format!("{head} -> {future} {bounds}{{ {statement} async move {body} }}")
        })
    }

    /// Rewrites functions, and makes them pass on their caller's location.
    fn rewrite_functions(
        &mut self,
        file: &str,
        start: &str,
        new: impl Fn(Function<'_>) -> String,
    ) -> EditResult {
        self.edit(file, start, |text| {
            rewrite::functions(text, start, |function| {
                format!("#[track_caller] {}", new(function))
            })
        })
    }
}
