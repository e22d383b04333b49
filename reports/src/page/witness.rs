//! A finding's witness as a list of steps. `stepper.js` shows one step's code and state at a time.

use interlock_lints::{FindingWitness, WitnessStep};

use super::code::{Excerpts, name, prose};
use super::left_out;
use crate::graph::drawing::markup::escaped;

/// The maximum number of steps shown. The last ones are kept, because they are stuck.
const N_STEPS_MAX: usize = 200;

/// Returns the verdict, and the interleaving if there is one.
pub(super) fn markup(witness: &FindingWitness, excerpts: &Excerpts<'_>) -> String {
    let verdict = format!("<h3>Witness: {}</h3>", prose(&witness.summary()));
    if witness.steps.is_empty() {
        return format!("<div class=\"witness\">{verdict}</div>\n");
    }

    let n_missing = witness.steps.len().saturating_sub(N_STEPS_MAX);
    let (mut rows, mut moments) = (String::new(), String::new());
    for (step_idx, step) in witness.steps.iter().enumerate().skip(n_missing) {
        rows += &row(witness, step_idx, excerpts);
        moments += &format!(
            "<div class=\"moment\" data-step=\"{}\" hidden>{}{}</div>\n",
            step_idx + 1,
            excerpts.figure(step.place.span, &step.place.item),
            state(witness, &witness.steps[..=step_idx])
        );
    }
    format!(
        "<div class=\"witness stepper\" tabindex=\"0\" role=\"group\" \
         aria-label=\"Witness. The arrow keys step through it.\">\n\
         <div class=\"controls\">{verdict}<span class=\"scripted\"><output></output>\
         <button>← Back</button><button>Next →</button></span></div>\n{}\
         <div class=\"run\"><ol class=\"trace\">\n{rows}</ol>\n\
         <div class=\"scripted\" aria-live=\"polite\">\n{moments}</div></div>\n</div>\n",
        left_out(n_missing, "earlier step")
    )
}

fn row(witness: &FindingWitness, step_idx: usize, excerpts: &Excerpts<'_>) -> String {
    let step = &witness.steps[step_idx];
    // A task can block another without holding anything, for example as a queued writer.
    let holders = step.held_by.iter().map(|&holder_idx| {
        let holder = task(witness, witness.steps[holder_idx].task_idx);
        format!("{holder} at step {}", holder_idx + 1)
    });
    let holders = holders.collect::<Vec<_>>().join("; ");
    let remark = match (step.is_stuck, holders.is_empty()) {
        (true, true) => "<small><b>stuck</b></small>".to_owned(),
        (true, false) => format!("<small><b>stuck</b>: blocked by {holders}</small>"),
        (false, false) => format!("<small>blocked by {holders}</small>"),
        (false, true) => String::new(),
    };
    let location = excerpts.location(step.place.span);
    format!(
        "<li value=\"{}\"><p class=\"who\">{} <small>{}</small></p><p>{}</p>{remark}</li>\n",
        step_idx + 1,
        task(witness, step.task_idx),
        location.rsplit("/<wbr>").next().unwrap_or_default(),
        prose(&step.what)
    )
}

fn task(witness: &FindingWitness, task_idx: usize) -> String {
    let name = escaped(&witness.tasks[task_idx]);
    format!("<code class=\"task t{}\">{name}</code>", task_idx % 3)
}

/// Returns the locks that each task holds after the steps in `done`.
fn state(witness: &FindingWitness, done: &[WitnessStep]) -> String {
    let mut markup = String::from("<ul class=\"state\">");
    for task_idx in 0..witness.tasks.len() {
        let last = done.iter().rfind(|step| step.task_idx == task_idx);
        let code = |lock: &String| format!("<code>{}</code>", name(lock));
        let holds = match last {
            None => "has taken no step".to_owned(),
            Some(step) if step.holds.is_empty() => "holds nothing".to_owned(),
            Some(step) => {
                let locks: Vec<String> = step.holds.iter().map(code).collect();
                format!("holds {}", locks.join(", "))
            }
        };
        let is_stuck = last.is_some_and(|step| step.is_stuck);
        let stuck = if is_stuck { " and <b>is stuck</b>" } else { "" };
        markup += &format!("<li>{} {holds}{stuck}</li>", task(witness, task_idx));
    }
    markup + "</ul>"
}

#[cfg(test)]
mod tests {
    use interlock_lints::WitnessVerdict;

    use super::*;
    use crate::sample::{self, Sample};

    fn witness() -> FindingWitness {
        let step = |task_idx, holds: &str, held_by: &[usize]| WitnessStep {
            task_idx,
            place: sample::report().findings[0].primary.clone(),
            what: "locks `<a>`".to_owned(),
            is_stuck: !held_by.is_empty(),
            held_by: held_by.to_vec(),
            holds: vec![holds.to_owned()],
        };
        FindingWitness {
            verdict: WitnessVerdict::Stuck,
            tasks: vec!["ping".to_owned(), "<pong>".to_owned()],
            steps: vec![step(0, "a", &[]), step(1, "b", &[]), step(0, "a", &[1])],
            n_states: 9,
            assumptions: vec!["a writer comes".to_owned()],
        }
    }

    fn without_tags(markup: &str) -> String {
        let pieces = markup.split('<').filter_map(|piece| piece.split_once('>'));
        pieces.map(|(_, text)| text).collect()
    }

    #[test]
    fn a_stuck_step_names_its_holder() {
        let row = row(&witness(), 2, &Excerpts::new(&Sample));
        assert!(without_tags(&row).contains("&lt;a&gt;stuck: blocked by &lt;pong&gt; at step 2"));
    }

    #[test]
    fn the_stepper_states_its_assumptions() {
        assert!(markup(&witness(), &Excerpts::new(&Sample)).contains("if a writer comes"));
    }

    #[test]
    fn the_state_has_each_tasks_latest_step() {
        let witness = witness();
        let after = |n_steps: usize| without_tags(&state(&witness, &witness.steps[..n_steps]));
        assert_eq!(after(1), "ping holds a&lt;pong&gt; has taken no step");
        assert_eq!(after(3), "ping holds a and is stuck&lt;pong&gt; holds b");
    }

    #[test]
    fn a_verdict_without_steps_has_no_stepper() {
        let witness = FindingWitness {
            verdict: WitnessVerdict::CannotGetStuck("both only read".to_owned()),
            steps: Vec::new(),
            ..witness()
        };
        let markup = markup(&witness, &Excerpts::new(&Sample));
        assert!(markup.contains("cannot get stuck: both only read"));
        assert!(!markup.contains("stepper"));
    }
}
