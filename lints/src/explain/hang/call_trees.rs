//! Reads the call trees of macOS's `sample` and `spindump`. A thread's stack is the path of its
//! tree on which it spent nearly all samples, so a thread that moves ends where its tree forks.

use super::lines::{Location, digits};

/// The share of a thread's samples, in percent, that a frame of its stack must have.
const SHARE_MIN: u64 = 90;

struct Thread<'t> {
    id: u64,
    name: Option<&'t str>,
    n_samples: u64,
    /// The frames in lldb's notation, outermost first.
    frames: Vec<String>,
}

/// Returns the stacks of the call trees as lldb would print them, or `None` if the text has no
/// tree.
pub(super) fn as_lldb(text: &str) -> Option<String> {
    let (mut threads, mut is_in_tree) = (Vec::new(), false);
    for line in text
        .lines()
        .map(|line| line.trim_start_matches([' ', '\t', '+', '!', ':', '|']))
    {
        if let Some(thread) = sample_heading(line).or_else(|| spindump_heading(line)) {
            threads.push(thread);
            is_in_tree = true;
        } else if line.is_empty() {
            is_in_tree = false;
        } else if let Some(thread) = threads.last_mut().filter(|_| is_in_tree)
            && let Some((n_samples, rest)) = count(line)
            && n_samples * 100 >= thread.n_samples * SHARE_MIN
        {
            thread.frames.extend(frame(rest));
        }
    }

    let mut stacks = String::new();
    for Thread {
        id, name, frames, ..
    } in threads.iter().filter(|thread| !thread.frames.is_empty())
    {
        let name = name
            .map(|name| format!(", name = '{name}'"))
            .unwrap_or_default();
        stacks += &format!("thread #{id}{name}\n");
        stacks.extend(
            frames
                .iter()
                .rev()
                .enumerate()
                .map(|(at, frame)| format!("frame #{at}: {frame}\n")),
        );
    }
    Some(stacks).filter(|text| !text.is_empty())
}

/// Parses `2570 Thread_41: worker`.
fn sample_heading(line: &str) -> Option<Thread<'_>> {
    let (n_samples, rest) = count(line)?;
    let (id, rest) = digits(rest.strip_prefix("Thread_")?)?;
    let name = rest
        .strip_prefix(": ")
        .and_then(|text| text.split("  ").next());
    Some(Thread {
        id: id.parse().ok()?,
        name,
        n_samples,
        frames: Vec::new(),
    })
}

/// Parses `Thread 0x29  Thread name "worker"  13 samples (1-13)`.
fn spindump_heading(line: &str) -> Option<Thread<'_>> {
    let (id, rest) = line.strip_prefix("Thread 0x")?.split_once(' ')?;
    let (n_samples, _) = count(rest.rsplit_once(" sample")?.0.rsplit(' ').next()?)?;
    let name = rest
        .split_once("Thread name \"")
        .and_then(|(_, text)| text.split('"').next());
    Some(Thread {
        id: u64::from_str_radix(id, 16).ok()?,
        name,
        n_samples,
        frames: Vec::new(),
    })
}

/// Converts `NAME  (in IMAGE) + 8  [0x1f]  FILE:LINE` or `NAME + 8 (FILE:LINE,COLUMN in IMAGE + 9)
/// [0x1f]`.
fn frame(text: &str) -> Option<String> {
    let (call, after) = text.rsplit_once(" [0x")?;
    let (name, image) = call
        .split_once("  (in ")
        .or_else(|| call.rsplit_once(" ("))?;
    let location = image
        .split_once(" in ")
        .map(|parts| parts.0)
        .or_else(|| Some(after.split_once(']')?.1));
    let location = location
        .map(|text| text.trim().replace(',', ":"))
        .filter(|text| Location::parse(text).is_some());
    Some(format!(
        "image`{name}{}",
        location
            .map(|text| format!(" at {text}"))
            .unwrap_or_default()
    ))
}

fn count(text: &str) -> Option<(u64, &str)> {
    let (number, rest) = digits(text)?;
    Some((number.parse::<u32>().ok()?.into(), rest.trim_start()))
}
