//! Captures a process's output in bounded memory: the start, the end, the total size and the panics.

use std::collections::VecDeque;
use std::io::Read;
use std::sync::{Arc, Mutex, PoisonError};

/// The number of bytes kept of the first panics, and again of the last.
const PANICS_BYTES: usize = 256 * 1024;
/// The number of lines kept of one panic, and of bytes of each.
const PANIC_LINES: usize = 5;
const LINE_BYTES: usize = 4 * 1024;
const PANIC_MARKER: &str = "panicked at ";

/// The captured output of one stream of a process.
#[derive(Debug)]
pub(crate) struct Capture {
    all: Ends,
    /// The first lines of each panic.
    panics: Ends,
    /// The number of lines that the last one still lacks.
    n_wanted: usize,
    /// The line that no chunk has ended yet.
    open_line: Vec<u8>,
}

/// The start and the end of a stream.
#[derive(Debug, Default)]
struct Ends {
    head: Vec<u8>,
    tail: VecDeque<u8>,
    n_bytes: u64,
    /// The number of bytes kept at the start, and again at the end.
    kept_bytes: usize,
}

impl Ends {
    fn keeping(kept_bytes: usize) -> Ends {
        Ends {
            kept_bytes,
            ..Ends::default()
        }
    }

    fn push(&mut self, chunk: &[u8]) {
        self.n_bytes += u64::try_from(chunk.len()).unwrap_or(u64::MAX);
        let n_head = chunk.len().min(self.kept_bytes - self.head.len());
        self.head.extend_from_slice(&chunk[..n_head]);
        self.tail
            .extend(&chunk[chunk.len().saturating_sub(self.kept_bytes).max(n_head)..]);
        let n_surplus = self.tail.len().saturating_sub(self.kept_bytes);
        self.tail.drain(..n_surplus);
    }

    fn text(&self) -> String {
        let head = String::from_utf8_lossy(&self.head);
        let tail = Vec::from(self.tail.clone());
        let tail = String::from_utf8_lossy(&tail);
        let kept = u64::try_from(self.head.len() + self.tail.len()).unwrap_or(u64::MAX);
        match self.n_bytes - kept {
            0 => format!("{head}{tail}"),
            n_left_out => format!("{head}\n[{n_left_out} bytes left out]\n{tail}"),
        }
    }
}

impl Default for Capture {
    fn default() -> Capture {
        Capture::keeping(0)
    }
}

impl Capture {
    fn keeping(kept_bytes: usize) -> Capture {
        Capture {
            all: Ends::keeping(kept_bytes),
            panics: Ends::keeping(PANICS_BYTES),
            n_wanted: 0,
            open_line: Vec::new(),
        }
    }

    fn push(&mut self, chunk: &[u8]) {
        self.all.push(chunk);
        let mut seen = std::mem::take(&mut self.open_line);
        seen.extend_from_slice(chunk);
        let last_break = seen.iter().rposition(|byte| *byte == b'\n');
        let (lines, open) = seen.split_at(last_break.map_or(0, |at| at + 1));
        self.keep_panics(lines);
        self.open_line = match self.n_wanted {
            0 => open[open.len().saturating_sub(LINE_BYTES)..].to_vec(),
            _ => open[..open.len().min(LINE_BYTES)].to_vec(),
        };
    }

    fn keep_panics(&mut self, lines: &[u8]) {
        // Searching a string is several times faster than searching bytes, and the output may be
        // gigabytes.
        let lines = String::from_utf8_lossy(lines);
        if self.n_wanted == 0 && !lines.contains(PANIC_MARKER) {
            return;
        }
        for line in lines.lines() {
            let marker = line.find(PANIC_MARKER);
            if marker.is_some() {
                self.n_wanted = PANIC_LINES;
            }
            if self.n_wanted > 0 {
                let kept = &line.as_bytes()[marker.unwrap_or(0).saturating_sub(LINE_BYTES / 2)..];
                self.panics.push(&kept[..kept.len().min(LINE_BYTES)]);
                self.panics.push(b"\n");
                self.n_wanted -= 1;
            }
        }
    }

    /// Returns the total number of bytes printed.
    pub(crate) fn n_bytes(&self) -> u64 {
        self.all.n_bytes
    }

    /// Returns the start and the end of the output, with the number of omitted bytes between them.
    pub(crate) fn text(&self) -> String {
        self.all.text()
    }

    /// Returns the first lines of each panic, wherever it is in the output.
    pub(crate) fn panics(&self) -> String {
        let open = String::from_utf8_lossy(&self.open_line);
        match self.n_wanted > 0 || open.contains(PANIC_MARKER) {
            true => self.panics.text() + &open,
            false => self.panics.text(),
        }
    }

    /// Returns the message and location of the first panic.
    pub(crate) fn first_panic(&self) -> Option<String> {
        let panics = self.panics();
        let (_, text) = panics.split_once(PANIC_MARKER)?;
        let (place, rest) = text.split_once('\n').unwrap_or((text, ""));
        let place = place.trim().trim_end_matches(':');
        let is_message =
            |line: &&str| !line.starts_with("note: ") && !line.starts_with("stack backtrace:");
        let message: Vec<&str> = rest
            .lines()
            .take_while(is_message)
            .take(4)
            .map(str::trim)
            .collect();
        let message = message.join(" ").trim().to_owned();
        Some(if message.is_empty() {
            format!("panic at {place}")
        } else {
            format!("{message} ({place})")
        })
    }
}

/// Reads a stream to its end on a separate thread, so that the process never blocks on its output.
pub(crate) fn captured(
    mut stream: impl Read + Send + 'static,
    kept_bytes: usize,
) -> Arc<Mutex<Capture>> {
    let capture = Arc::new(Mutex::new(Capture::keeping(kept_bytes)));
    let filled = Arc::clone(&capture);
    // A grandchild may hold the stream open for longer than anyone wants to wait.
    drop(std::thread::spawn(move || {
        let mut chunk = vec![0; 64 * 1024];
        while let Ok(n @ 1..) = stream.read(&mut chunk) {
            filled
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push(&chunk[..n]);
        }
    }));
    capture
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEPT_BYTES: usize = 16 * 1024;

    fn capture(chunks: &[&[u8]]) -> Capture {
        let mut capture = Capture::keeping(KEPT_BYTES);
        for chunk in chunks {
            capture.push(chunk);
        }
        capture
    }

    #[test]
    fn a_short_text_is_kept_whole() {
        assert_eq!(capture(&[b"ab", b"c", b""]).text(), "abc");
    }

    #[test]
    fn a_long_text_keeps_its_ends_in_bounded_memory() {
        let mut capture = Capture::keeping(KEPT_BYTES);
        capture.push(b"start");
        for _ in 0..100 {
            capture.push(&[b'x'; 50_000]);
        }
        capture.push(b"end");
        let text = capture.text();
        assert!(
            text.starts_with("start") && text.ends_with("end"),
            "{} bytes",
            text.len()
        );
        assert_eq!(capture.n_bytes(), 5_000_008);
        assert!(text.contains(&format!("[{} bytes left out]", 5_000_008 - 2 * KEPT_BYTES)));
        assert!(capture.all.head.capacity() + capture.all.tail.capacity() < 300_000);
    }

    #[test]
    fn the_ends_meet_without_loss_or_doubling() {
        for n_bytes in [KEPT_BYTES - 1, KEPT_BYTES, KEPT_BYTES + 1, 2 * KEPT_BYTES] {
            let text: Vec<u8> = (0..n_bytes)
                .map(|n| b'a' + u8::try_from(n % 26).unwrap())
                .collect();
            for size in [1000, KEPT_BYTES, n_bytes] {
                let chunks: Vec<&[u8]> = text.chunks(size).collect();
                assert_eq!(capture(&chunks).text().as_bytes(), text);
            }
        }
    }

    #[test]
    fn a_long_message_keeps_its_start() {
        let start = format!("panicked at a.rs:1:1:\nstart{}", "x".repeat(50_000));
        let message = capture(&[start.as_bytes(), b"x\n"]).first_panic();
        assert!(message.unwrap().starts_with("start"));
    }

    #[test]
    fn the_first_panic_is_found_in_the_middle_and_across_chunks() {
        let noise = [b'x'; 100_000];
        let found = capture(&[
            &noise,
            b"\nthread 'a' (7) panick",
            b"ed at src/lib.rs:3:5:\ndeadlock; ",
            b"threads\nnote: run with\n",
            &noise,
            b"\npanicked at later.rs:1:1:\nsecond",
        ]);
        assert_eq!(
            found.first_panic().as_deref(),
            Some("deadlock; threads (src/lib.rs:3:5)")
        );
        assert!(
            found
                .panics()
                .ends_with("panicked at later.rs:1:1:\nsecond")
        );
        assert_eq!(capture(&[&noise]).first_panic(), None);
    }
}
