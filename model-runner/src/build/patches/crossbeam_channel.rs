//! The patches of `crossbeam-channel`.

use super::Patch;
use super::Profile::Record;
use super::library_copy::{EditResult, LibraryCopy};
use super::recorder_hooks::accessor;

pub(super) const PATCHES: &[Patch] = &[
    Patch::new("channels", Record, channels),
    Patch::new("select", Record, select),
];

fn channels(copy: &mut LibraryCopy) -> EditResult {
    let file = "channel.rs";
    copy.add_channel("counter.rs", "senders", "Queue")?;
    copy.track_caller(file, "pub fn bounded")?;
    copy.track_caller(file, "pub fn unbounded")?;
    for (end, method, hook) in [("Sender", "send", "send"), ("Receiver", "recv", "receive")] {
        copy.append(
            "counter.rs",
            &accessor(&format!("<C> {end}<C>"), "counter()"),
        )?;
        let arms = ["Array", "List", "Zero"]
            .map(|flavor| format!("{end}Flavor::{flavor}(end) => end.recorded().{hook}(),"))
            .concat();
        let wait = format!("match &self.flavor {{ {arms} _ => H::WaitPoint::default() }}");
        copy.prefix(
            file,
            &format!("pub fn {method}("),
            &format!("let _blocked = {wait}.block();"),
        )?;
        for other in [format!("pub fn try_{method}("), format!("pub fn {method}_")] {
            copy.prefix(file, &other, &format!("{wait};"))?;
        }
    }
    copy.track_caller(file, "fn next(")
}

fn select(copy: &mut LibraryCopy) -> EditResult {
    let hook = "let _blocked = H::WaitPoint::outside(\"a `select!`\").block();";
    copy.prefix("select.rs", "pub fn select<", hook)
}
