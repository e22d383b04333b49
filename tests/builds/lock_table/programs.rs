//! The programs of each method. Barriers force the order, so every schedule has the same result.

use super::Answer::{self, Deadlock, Passes};
use super::methods::{Method, module_of};

/// The comment at a call that never returns.
pub(super) const STUCK: &str = "/* stuck */";

/// The body of a function that deadlocks in every schedule, or in none.
pub(super) struct Program {
    /// The method under test, as `library::Type::method`.
    pub(super) method: String,
    pub(super) form: &'static str,
    pub(super) right_answer: Answer,
    pub(super) body: String,
}

/// A method under test, and the plain methods of the same lock that play the other parts.
struct Cast<'a> {
    method: &'a Method,
    /// The method that waits for every holder.
    exclusive: &'a Method,
    /// The method with the weakest guard that keeps `method` out.
    blocker: &'a Method,
    /// The method under test if code can run under it, or else `exclusive`.
    holder: &'a Method,
    /// The method under test if it waits, or else `exclusive`.
    waiter: &'a Method,
}

pub(super) fn programs(methods: &[Method]) -> Vec<Program> {
    let mut programs = Vec::new();
    for method in methods {
        let cast = Cast::new(methods, method);
        programs.extend([cast.inversion(), cast.twin()]);
        if method.template.contains("$body") {
            programs.push(cast.twice("first", method, cast.exclusive));
        }
        if method.waits() {
            programs.push(cast.twice("second", cast.blocker, method));
        }
        if method.waits() && method.name.contains("read") {
            programs.push(cast.queued(sibling(methods, method, "read")));
        }
        if method.gives_up() {
            programs.push(cast.back_off());
        }
    }
    programs.extend(lazy_programs(
        "force",
        "LazyLock::force(&A)",
        "LazyLock::force(&B)",
    ));
    programs.extend(lazy_programs("deref", "*A", "*B"));
    programs
}

impl<'a> Cast<'a> {
    fn new(methods: &'a [Method], method: &'a Method) -> Cast<'a> {
        let exclusive = match method.lock.as_str() {
            "RwLock" => "write",
            "Semaphore" => "acquire",
            "Once" => "call_once",
            "OnceLock" | "OnceCell" => "get_or_init",
            _ => "lock",
        };
        let exclusive = sibling(methods, method, exclusive);
        let writes = method.name.contains("write") || method.upgrades();
        Cast {
            method,
            exclusive,
            blocker: if writes {
                sibling(methods, method, "read")
            } else {
                exclusive
            },
            holder: if method.template.contains("$body") {
                method
            } else {
                exclusive
            },
            waiter: if method.waits() { method } else { exclusive },
        }
    }

    /// One actor takes a lock twice.
    fn twice(&self, form: &'static str, first: &Method, second: &Method) -> Program {
        let answer = if self.method.lock == "ReentrantMutex" {
            Passes
        } else {
            Deadlock
        };
        self.program(form, answer, &hold(first, "a", &stuck(second, "a")))
    }

    /// Two actors take two locks in opposite orders. The method both holds and waits, if it can.
    fn inversion(&self) -> Program {
        let forward = hold(
            self.holder,
            "a",
            &format!("$meet{}", stuck(self.waiter, "b")),
        );
        let backward = hold(
            self.blocker,
            "b",
            &format!("$meet{}", stuck(self.exclusive, "a")),
        );
        self.program("inversion", Deadlock, &side_by_side(&forward, &backward))
    }

    /// Two actors take two locks in one order, and one of them waits long. It has held that lock
    /// before, so it seems to wait for itself if the release was missed.
    fn twin(&self) -> Program {
        let inner = hold(self.exclusive, "b", "");
        // A cell that has been initialised makes nobody wait.
        let earlier = if self.method.is_of_cell() {
            String::new()
        } else {
            hold(self.method, "a", "")
        };
        let late = format!("{earlier}$meet$meet{}", hold(self.waiter, "a", &inner));
        let slow = hold(
            self.blocker,
            "a",
            &format!("$meet$sleep(PAUSE)$await;\n{inner}"),
        );
        self.program(
            "twin",
            Passes,
            &side_by_side(&late, &format!("$meet{slow}")),
        )
    }

    /// Like `inversion`, but the method gives up, which lets the other actor go on.
    fn back_off(&self) -> Program {
        let attempt = self
            .method
            .template
            .replace("$unwrap", ".into_iter().for_each(|_| panic!())");
        let forward = hold(
            self.exclusive,
            "a",
            &format!("$meet{}", fill(&attempt, "b", "")),
        );
        let backward = hold(
            self.blocker,
            "b",
            &format!("$meet{}", hold(self.exclusive, "a", "")),
        );
        self.program("back_off", Passes, &side_by_side(&forward, &backward))
    }

    /// A reader reads again after a writer has queued. Only a recursive read overtakes the writer.
    fn queued(&self, read: &Method) -> Program {
        let succeeds = if self.method.library == "lock_api" {
            "is_some"
        } else {
            "is_ok"
        };
        let until_queued = format!("while a.try_read().{succeeds}() {{ $sleep(MOMENT)$await; }}\n");
        let reader = hold(
            read,
            "a",
            &format!("$meet{until_queued}{}", stuck(self.method, "a")),
        );
        let writer = format!("$meet{}", stuck(self.exclusive, "a"));
        let answer = if self.method.name.contains("recursive") {
            Passes
        } else {
            Deadlock
        };
        self.program("queued", answer, &side_by_side(&reader, &writer))
    }

    /// Declares the locks, and makes the actors either tasks or threads.
    fn program(&self, form: &'static str, right_answer: Answer, statements: &str) -> Program {
        let Method {
            library,
            owner,
            name,
            lock,
            ..
        } = self.method;
        let content = if self.method.is_of_cell() { "" } else { "1" };
        let new = format!("Arc::new({}::{lock}::new({content}))", module_of(library));
        let mut body = format!("let a = {new};\n");
        if statements.contains("$spawn") {
            body += &format!("let b = {new};\n");
        }
        body += &statements.replace("$meet", "barrier.wait()$await;\n");

        for (placeholder, of_thread, of_task) in [
            ("$barrier", "std::sync::Barrier", "tokio::sync::Barrier"),
            (
                "$spawn",
                "thread::spawn::<Thread, ()>(Box::new(move ||",
                "tokio::spawn::<Task>(Box::pin(async move",
            ),
            ("$join", ".join()", ".await"),
            ("$sleep", "thread::sleep", "tokio::time::sleep"),
            ("$await", "", ".await"),
        ] {
            body = body.replace(
                placeholder,
                if self.method.is_async() {
                    of_task
                } else {
                    of_thread
                },
            );
        }
        if self.method.is_async() {
            body = format!("block_on(Box::pin(async {{\n{body}}}));\n");
        }
        Program {
            method: format!("{library}::{owner}::{name}"),
            form,
            right_answer,
            body,
        }
    }
}

/// Returns the method `name` of the same lock, in its `blocking_` form if `method` has that form.
fn sibling<'a>(methods: &'a [Method], method: &Method, name: &str) -> &'a Method {
    methods
        .iter()
        .filter(|other| other.library == method.library && other.owner == method.lock)
        .filter(|other| other.is_async() == method.is_async())
        .find(|other| other.name.trim_start_matches("blocking_") == name)
        .unwrap()
}

fn hold(method: &Method, lock: &str, body: &str) -> String {
    fill(&method.template.replace("$unwrap", ".unwrap()"), lock, body)
}

fn stuck(method: &Method, lock: &str) -> String {
    format!("{STUCK} {}", hold(method, lock, ""))
}

fn fill(template: &str, lock: &str, body: &str) -> String {
    // Each acquisition has its own line, by which a report names it.
    let separator = if body.is_empty() { "" } else { "\n" };
    let statements = template
        .replace("$lock", lock)
        .replace("$body", &format!("{separator}{body}"));
    format!("{{ {statements} }}\n")
}

fn side_by_side(here: &str, spawned: &str) -> String {
    format!(
        "let barrier = Arc::new($barrier::new(2));\n\
         let other = {{\n\
         let a = a.clone(); let b = b.clone(); let barrier = barrier.clone();\n\
         $spawn {{\n{spawned}}})) }};\n\
         {here}other$join.unwrap();\n"
    )
}

/// Returns the programs of a `LazyLock`, whose initialiser is part of its declaration.
fn lazy_programs(name: &str, use_a: &str, use_b: &str) -> [Program; 3] {
    let first = lazy_static("A", &format!("{STUCK} {use_a};")) + use_a + ";\n";
    let inversion = format!(
        "{}{}thread::spawn(|| {use_b});\n{use_a};\n",
        lazy_static("A", &format!("BARRIER.wait(); {STUCK} {use_b};")),
        lazy_static("B", &format!("BARRIER.wait(); {STUCK} {use_a};")),
    );
    let twin = format!(
        "{}{}thread::spawn(|| {use_b});\n{use_a};\n",
        lazy_static("A", &format!("BARRIER.wait(); {use_b};")),
        lazy_static("B", "BARRIER.wait(); thread::sleep(PAUSE);"),
    );
    [
        ("first", Deadlock, first),
        ("inversion", Deadlock, inversion),
        ("twin", Passes, twin),
    ]
    .map(|(form, right_answer, body)| Program {
        method: format!("std::LazyLock::{name}"),
        form,
        right_answer,
        body: format!("static BARRIER: std::sync::Barrier = std::sync::Barrier::new(2);\n{body}"),
    })
}

fn lazy_static(name: &str, initialiser: &str) -> String {
    format!("static {name}: LazyLock<()> = LazyLock::new(|| {{ {initialiser} }});\n")
}
