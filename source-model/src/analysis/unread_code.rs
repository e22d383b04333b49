//! The tokens of code that has no IR, such as the arguments of a macro with a syntax of its own.
//!
//! They can only show that such code may use a name. Comments and layout make no difference.

#![expect(
    clippy::disallowed_methods,
    reason = "this code has nothing but its text"
)]

use crate::analysis::workspace::Workspace;
use crate::base::span::Span;
use crate::base::tokens::code_tokens;

impl Workspace {
    pub(crate) fn unread_tokens(&self, span: Span) -> impl Iterator<Item = &str> {
        tokens_of(self.text(span))
    }

    /// Returns the position and the tokens of each file in which `word` may be one.
    pub(crate) fn tokens_of_files_with(
        &self,
        word: &str,
    ) -> impl Iterator<Item = (usize, impl Iterator<Item = &str>)> {
        let texts = self.files().iter().map(|file| file.text()).enumerate();
        texts
            .filter(move |(_, text)| text.contains(word))
            .map(|(idx, text)| (idx, tokens_of(text)))
    }

    /// Returns the tokens of all files, for a question about every piece of unread code at once.
    pub(crate) fn all_tokens(&self) -> impl Iterator<Item = &str> {
        self.files().iter().flat_map(|file| tokens_of(file.text()))
    }
}

fn tokens_of(text: &str) -> impl Iterator<Item = &str> {
    code_tokens(text).map(|token| &text[token.bytes()])
}
