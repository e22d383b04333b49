//! The names that the threads of an execution have given themselves.

use crate::search::executor::run::Run;
use crate::shared::Shared;
use crate::subject::{Subject, test_paths};

/// Returns the name that each thread of the last execution has given itself, or nothing.
pub(crate) fn thread_names(shared: &Shared, run: &Run, test: &str) -> Vec<String> {
    let mut names = Vec::new();
    for bytes in &shared.names {
        names.push(
            String::from_utf8_lossy(bytes)
                .trim_end_matches('\0')
                .to_owned(),
        );
    }
    names[run.outcome.test_thread] = "main".to_owned();
    if shared.subject == Subject::Pair {
        // The system keeps only the first bytes of a thread's name, which tests often share.
        let functions =
            Vec::from_iter(test_paths(test).filter_map(|path| path.rsplit("::").next()));
        for ((thread, path), function) in run
            .outcome
            .pair_threads
            .into_iter()
            .zip(test_paths(test))
            .zip(&functions)
        {
            let are_namesakes = functions.iter().all(|other| other == function);
            names[thread] = if are_namesakes { path } else { function }.to_owned();
        }
    }
    names
}

/// Returns a thread's name, unless it has none, or that of all tokio's threads.
pub(crate) fn given_name(names: &[String], thread: usize) -> Option<&str> {
    Some(names[thread].as_str()).filter(|name| !name.is_empty() && !name.starts_with("tokio-r"))
}
