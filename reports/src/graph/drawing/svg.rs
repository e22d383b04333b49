//! Renders the lock graph as SVG, for a file of its own and for the page.

use std::collections::BTreeSet;

use interlock_lockgraph::{Cycle, LockGraph};

use super::diagram::{Arrow, Diagram, Limits};
use super::layout::{BOX_HEIGHT, Group, LockBox, Point, Route, groups, packed};
use super::markup::{abridged, escaped};
use crate::Heading;

/// The maximum number of locks in a picture.
const N_LOCKS_MAX: usize = 400;

/// The maximum number of arrows in a picture, including the implied ones.
const N_ARROWS_MAX: usize = 2_000;

/// The size of the largest picture.
pub(crate) const LIMITS: Limits = Limits {
    n_locks: N_LOCKS_MAX,
    n_arrows: N_ARROWS_MAX,
};

/// The colours of both themes, and the style of the picture.
pub(crate) const STYLE: &str = concat!(include_str!("colours.css"), include_str!("picture.css"));

/// The number of locks above which the cycles are repeated on their own, at the top.
const N_LOCKS_FEW: usize = 20;

/// The number of arrows above which cycles that share locks are drawn one by one.
const N_ARROWS_TANGLED: usize = 16;

/// The maximum number of cycles that are drawn one by one.
const N_CYCLES_ALONE: usize = 24;

/// The maximum number of characters in a name on hover.
pub(crate) const N_NAME_CHARS_MAX: usize = 200;

const MARGIN: i32 = 32;
const LINE_HEIGHT: i32 = 20;

/// The elements of a drawn diagram, and their size.
pub(crate) struct Picture {
    pub(crate) elements: String,
    pub(crate) width: i32,
    pub(crate) height: i32,
}

/// The two lines of text in a lock's box.
struct Label {
    owner: String,
    name: String,
}

/// Renders `graph`, which is `whole` or a part of it, as an SVG file.
#[must_use]
pub fn graph_svg(graph: &LockGraph, whole: &LockGraph, heading: Heading<'_>) -> String {
    let cycles = graph.cycles();
    let diagram = Diagram::new(graph, &cycles, LIMITS).within(whole);
    let picture = picture(&diagram, |arrow| !arrow.is_implied);
    let title = escaped(&format!(
        "Lock order of {}",
        abridged(heading.workspace, 40)
    ));

    let mut y = MARGIN + 8;
    let mut caption = format!("<text class=\"band\" x=\"{MARGIN}\" y=\"{y}\">{title}</text>\n");
    for line in diagram.caption() {
        y += LINE_HEIGHT;
        let line = escaped(&line);
        caption += &format!("<text class=\"caption\" x=\"{MARGIN}\" y=\"{y}\">{line}</text>\n");
    }

    let (width, height) = (picture.width.max(720), y + picture.height);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\">\n<title>{title}</title>\n<style>\n{STYLE}</style>\n\
         <rect class=\"paper\" width=\"100%\" height=\"100%\"/>\n{caption}\
         <g transform=\"translate(0 {y})\">\n{}</g>\n</svg>\n",
        picture.elements
    )
}

/// Draws the arrows that `is_wanted` accepts, and their locks.
pub(crate) fn picture(diagram: &Diagram<'_>, is_wanted: impl Fn(&Arrow) -> bool) -> Picture {
    let labels: Vec<Label> = diagram.names.iter().map(|name| label(name)).collect();
    let widths: Vec<i32> = labels.iter().map(box_width).collect();
    let in_cycles = diagram.arrows.iter().filter(|arrow| arrow.in_cycle);
    let in_cycles: BTreeSet<usize> = in_cycles.flat_map(|it| [it.from, it.to]).collect();

    let (mut elements, mut width, mut top) = (String::new(), 0, MARGIN);
    for (title, groups) in bands(diagram, &widths, is_wanted) {
        if let Some(title) = title {
            let y = top + 12;
            elements += &format!("<text class=\"band\" x=\"{MARGIN}\" y=\"{y}\">{title}</text>\n");
            top = y + 12;
        }
        let (corners, size) = packed(&groups);
        for (Group { boxes, routes, .. }, (x, y)) in groups.iter().zip(corners) {
            elements += &format!("<g transform=\"translate({} {})\">\n", MARGIN + x, top + y);
            // The arrows of cycles are first in the list, and must be painted last.
            elements.extend(routes.iter().rev().map(|route| arrow(diagram, route)));
            elements.extend(
                boxes
                    .iter()
                    .map(|it| lock(diagram, &in_cycles, &labels[it.lock], it)),
            );
            elements += "</g>\n";
        }
        (width, top) = (width.max(size.0), top + size.1 + MARGIN);
    }
    Picture {
        elements,
        width: width + 2 * MARGIN,
        height: top,
    }
}

/// Lays out the whole diagram. Unless it is small, its cycles come first, under their own title.
fn bands(
    diagram: &Diagram<'_>,
    widths: &[i32],
    is_wanted: impl Fn(&Arrow) -> bool,
) -> Vec<(Option<&'static str>, Vec<Group>)> {
    let whole = groups(diagram, widths, is_wanted);
    let is_small = diagram.locks.len() <= N_LOCKS_FEW;
    let is_tangle = |group: &Group| group.routes.len() > N_ARROWS_TANGLED;
    let cycles = groups(diagram, widths, |arrow| arrow.in_cycle);

    let first = if diagram.cycles.len() > 1 && cycles.iter().any(is_tangle) {
        let alone = |cycle: &&Cycle| {
            let is_part = |arrow: &Arrow| cycle.edges.iter().any(|it| arrow.edges.contains(it));
            groups(diagram, widths, is_part)
        };
        let shortest = diagram.cycles.iter().take(N_CYCLES_ALONE).flat_map(alone);
        (Some("The shortest cycles"), shortest.collect())
    } else if is_small || diagram.cycles.is_empty() {
        return vec![(None, whole)];
    } else {
        (Some("Cycles"), cycles)
    };
    vec![first, (Some("Lock order, including the cycles"), whole)]
}

fn label(name: &str) -> Label {
    let (owner, name) = name.rsplit_once("::").unwrap_or(("", name));
    // A whole path is only used where the short name is ambiguous, mostly between crates.
    let owner = match owner.split("::").collect::<Vec<_>>()[..] {
        [first, _, .., last] if owner.len() > 32 => format!("{first}…{last}"),
        _ => owner.to_owned(),
    };
    Label {
        owner: abridged(&owner, 36),
        name: abridged(name, 30),
    }
}

/// Returns the width that a label needs in the monospace fonts of `picture.css`.
fn box_width(label: &Label) -> i32 {
    let n_cells = |text: &str| -> i32 {
        let is_wide = |char: char| char >= '\u{2e80}';
        text.chars().map(|char| 1 + i32::from(is_wide(char))).sum()
    };
    let tenths = (n_cells(&label.owner) * 61).max(n_cells(&label.name) * 73);
    tenths / 10 + 22
}

fn lock(diagram: &Diagram<'_>, in_cycles: &BTreeSet<usize>, label: &Label, at: &LockBox) -> String {
    let LockBox { lock, left, width } = *at;
    let node = &diagram.graph.nodes[lock];
    let class = if in_cycles.contains(&lock) {
        "lock cycle"
    } else {
        "lock"
    };
    let title = format!("{}: {}", node.class, node.lock_type);
    let (owner, name) = (escaped(&label.owner), escaped(&label.name));
    let name_y = if owner.is_empty() { 23 } else { 30 };
    format!(
        "<g class=\"{class}\" data-lock=\"{lock}\" transform=\"translate({} {})\"><title>{}</title>\
         <rect width=\"{width}\" height=\"{BOX_HEIGHT}\" rx=\"6\"/>\
         <text class=\"owner\" x=\"11\" y=\"15\">{owner}</text>\
         <text x=\"11\" y=\"{name_y}\">{name}</text></g>\n",
        left.0,
        left.1 - BOX_HEIGHT / 2,
        escaped(&abridged(&title, N_NAME_CHARS_MAX))
    )
}

fn arrow(diagram: &Diagram<'_>, route: &Route) -> String {
    let arrow = &diagram.arrows[route.arrow_idx];
    let classes = [
        (arrow.in_cycle, " cycle"),
        (!arrow.is_certain, " uncertain"),
        (arrow.is_implied, " implied"),
    ];
    let classes: String = classes.iter().filter(|it| it.0).map(|it| it.1).collect();
    let title = format!(
        "{} → {}",
        diagram.names[arrow.from], diagram.names[arrow.to]
    );
    let ((x, y), length) = match route.is_backward {
        true => (route.points[0], 8),
        false => (route.points[route.points.len() - 1], -8),
    };
    format!(
        "<g class=\"arrow{classes}\" data-arrow=\"{}\"><title>{}</title>\
         <path class=\"line\" d=\"{}\"/><path class=\"head\" d=\"M{x} {y}l{length} -4v8z\"/></g>\n",
        route.arrow_idx,
        escaped(&abridged(&title, N_NAME_CHARS_MAX)),
        path(&route.points)
    )
}

/// Returns the path through the points, which it leaves and reaches horizontally.
fn path(points: &[Point]) -> String {
    let mut path = format!("M{} {}", points[0].0, points[0].1);
    for hop in points.windows(2) {
        let ((x0, y0), (x, y)) = (hop[0], hop[1]);
        path += &if x < x0 {
            // The group continues on its next line.
            let (right, between, left) = (x0 + 28, (y0 + y) / 2, x - 28);
            format!(
                "C{right} {y0} {right} {between} {x0} {between}H{x}C{left} {between} {left} {y} {x} {y}"
            )
        } else if y == y0 {
            format!("H{x}")
        } else {
            let (leaving, arriving) = (x0 + 30, x - 34);
            format!("C{leaving} {y0} {arriving} {y} {} {y}h6", x - 6)
        };
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::HEADING;
    use crate::sample::graph::{graph, graph_of};

    #[test]
    fn the_arrows_of_a_cycle_point_in_opposite_directions() {
        let svg = graph_svg(&graph(), &graph(), HEADING);
        let red: Vec<&str> = svg
            .lines()
            .filter(|it| it.contains("\"arrow cycle"))
            .collect();
        assert_eq!(red.len(), 2);
        assert_eq!(red.iter().filter(|it| it.contains("l8 -4")).count(), 1);
        assert_eq!(svg.matches("\"lock cycle\"").count(), 2);
    }

    #[test]
    fn implied_arrows_are_hidden_and_counted() {
        let pairs = (0..10).flat_map(|from| (from + 1..10).map(move |to| (from, to)));
        let graph = graph_of(10, pairs);
        let svg = graph_svg(&graph, &graph, HEADING);
        assert_eq!(svg.matches("data-arrow").count(), 9);
        assert!(svg.contains("Hidden: 36 arrows that a longer path implies."));
    }

    #[test]
    fn a_large_picture_starts_with_its_cycles() {
        let n_red_first = |graph: LockGraph| {
            let svg = graph_svg(&graph, &graph, HEADING);
            let (first, _) = svg.split_once("including the cycles").unwrap();
            assert!(!first.contains("\"lock\""));
            first.matches("\"lock cycle\"").count()
        };
        let chain = (0..30).map(|lock| (lock, lock + 1));
        assert_eq!(n_red_first(graph_of(31, chain.clone().chain([(9, 7)]))), 3);

        let tangle = chain.flat_map(|(a, b)| [(a, b), (b, a)]);
        assert_eq!(n_red_first(graph_of(31, tangle)), 2 * N_CYCLES_ALONE);
    }

    #[test]
    fn an_empty_graph_says_so() {
        let svg = graph_svg(&LockGraph::default(), &LockGraph::default(), HEADING);
        assert!(svg.contains("0 locks, 0 arrows, 0 cycles."));
    }
}
