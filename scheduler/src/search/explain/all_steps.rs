//! The file of `--trace`, which has every step of an execution. The shared memory holds only some
//! events, so the execution waits whenever it is full, until the search has read them.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use super::table::Names;
use crate::search::base::notes::Note;
use crate::search::base::places::Places;
use crate::search::executor::run::Run;
use crate::search::oracles::{Oracle, faults};
use crate::search::trace::steps::{Row, Rows};
use crate::search::trace::thread_names::thread_names;
use crate::shared::{Event, Recording};

/// Repeats an execution and writes its steps, if the request asks for that. `names` are those of the
/// report's table. Returns a note if it fails.
pub(crate) fn write(oracle: &mut Oracle<'_>, run: &Run, names: Option<Names<'_>>) -> Option<Note> {
    let path = oracle.runs.settings.replay.as_ref()?.trace.as_ref()?;
    let rows = match record(oracle, run) {
        Ok(rows) => rows,
        Err(reason) => return Some(Note::NoTrace(reason.to_owned())),
    };
    let threads = thread_names(oracle.runs.server.shared(), run, &oracle.runs.settings.test);
    let mut names = names.unwrap_or_else(|| Names::new(&threads, &[], None));
    for row in &rows {
        names.add_actor(row.actor);
        names.add_lock(row);
    }

    // The process may be killed, and the runner takes a file for a whole trace.
    let partial = path.with_extension("partial");
    let error = write_rows(&partial, &names, &rows)
        .and_then(|()| std::fs::rename(&partial, path))
        .err()?;
    let _ = std::fs::remove_file(partial);
    Some(Note::NoTrace(error.to_string()))
}

fn record(oracle: &mut Oracle<'_>, run: &Run) -> Result<Vec<Row>, &'static str> {
    let mut rows = Rows::new(
        &mut oracle.runs.places,
        &run.injected_faults,
        faults::describe,
    );
    let mut sink = |places: &mut Places<'_>, events: &[Event]| rows.add_events(places, events);
    let again = oracle
        .runs
        .execute_streaming(&run.schedule, Recording::Streams, Some(&mut sink));
    let again = again.and_then(|again| oracle.judge_scenario(again, Recording::Streams));
    if again.ok_or("the time limit was reached")?.ending != run.ending {
        return Err("the schedule ended in another way when it was repeated");
    }
    let shared = oracle.runs.server.shared();
    rows.add_events(
        &mut oracle.runs.places,
        &shared.events[..shared.outcome.n_events],
    );
    Ok(rows.rows)
}

fn write_rows(path: &Path, names: &Names<'_>, rows: &[Row]) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "step\ttask\twhere\twhat\tobject\theld by")?;
    for (number, row) in (1_usize..).zip(rows) {
        write!(file, "{number}")?;
        for cell in names.cells(row, rows) {
            write!(file, "\t{}", cell.replace(char::is_control, " "))?;
        }
        writeln!(file)?;
    }
    file.flush()
}
