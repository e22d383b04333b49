//! The lines of synchronisation that a fix has only put in another order.

use interlock_source::{Function, Workspace};

use crate::base::callee::bare_name;
use crate::events::{Role, Trace};
use crate::manifest::RemovedLine;
use crate::manifest::diff::{is_code, key};

/// Returns the neighbouring lines of the `old` function that the `new` one has the other way round, if one of them
/// synchronises. Each pair counts as one removed line, and comes with its old numbers.
pub(crate) fn swapped_lines(
    (before, after): (&Workspace, &Workspace),
    (old, new): (&Function, &Function),
) -> Vec<(RemovedLine, [u32; 2])> {
    let [old_text, new_text] = [before.text(old.span), after.text(new.span)];
    let [old_code, new_code] = [old_text, new_text].map(key);
    let position = |line: &str| {
        let line = key(line);
        let is_unique = |code: &str| code.matches(&line).count() == 1;
        (new_code.find(&line)).filter(|_| is_unique(&old_code) && is_unique(&new_code))
    };

    let trees = before.trees();
    let trace = Trace::of(&trees, old);
    let events = (trace.events()).filter(|it| it.depth() == 0 && it.strength() >= Role::Release);
    let ranges = Vec::from_iter(events.map(|event| event.node().span().range));
    let synchronises =
        |number: u32| (ranges.iter()).any(|it| (it.start.line..=it.end.line).contains(&number));

    let lines = (old.span.range.start.line..).zip(old_text.lines().map(str::trim));
    let lines = Vec::from_iter(lines.filter(|(_, line)| is_code(line)));
    let pairs = lines.windows(2).filter_map(|pair| {
        let [(first_number, first), (second_number, second)] = [pair[0], pair[1]];
        let is_swapped = position(second)? < position(first)?;
        let code = format!("{first}\n{second}");
        let has_order =
            |it: &Function| !it.is_test && key(after.text(it.span)).contains(&key(&code));
        let siblings = (after.functions().iter()).filter(|it| it.span.file == new.span.file);
        if !is_swapped || !synchronises(first_number) && !synchronises(second_number) {
            return None;
        }
        let also_in = Vec::from_iter(
            siblings
                .filter(|it| has_order(it))
                .map(|it| bare_name(&it.path).to_owned()),
        );
        let line = RemovedLine {
            code,
            replacement: None,
            n_replacements: 1,
            n_kept: 0,
            n_in_file: also_in.len(),
            also_in,
            alike: None,
            is_claimed: false,
        };
        Some((line, [first_number, second_number]))
    });
    pairs.collect()
}
