//! The file of `--trace`, which has every step of an execution. The shared memory holds only some
//! events, so the execution waits whenever it is full, until the search has read them.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use super::notes::Note;
use super::runs::{Run, Runs};
use super::steps::{Row, Rows};
use super::table::{self, Names};
use crate::shared::Recording;

/// Repeats an execution and writes its steps, if the request asks for that. `names` are those of the
/// report's table. Returns a note if it fails.
pub(super) fn write(runs: &mut Runs<'_>, run: &Run, names: Option<Names<'_>>) -> Option<Note> {
    let path = runs.settings.replay.as_ref()?.trace.as_ref()?;
    let rows = match record(runs, run) {
        Ok(rows) => rows,
        Err(reason) => return Some(Note::NoTrace(reason.to_owned())),
    };
    let threads = table::thread_names(runs.server.shared(), run, &runs.settings.test);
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

fn record(runs: &mut Runs<'_>, run: &Run) -> Result<Vec<Row>, &'static str> {
    runs.stream = Some(Rows::new(&mut runs.places, &run.injected_faults));
    let again = runs.execute(&run.schedule, Recording::Streams);
    let mut rows = runs.stream.take().unwrap_or_default();
    if again.ok_or("the time limit was reached")?.ending != run.ending {
        return Err("the schedule ended in another way when it was repeated");
    }
    let shared = runs.server.shared();
    rows.add_events(&mut runs.places, &shared.events[..shared.outcome.n_events]);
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
