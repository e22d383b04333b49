//! Lays out a diagram. Each connected group of locks is a layered drawing from left to right, and
//! the groups are packed in rows.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::columns::columns;
use super::diagram::{Arrow, Diagram};
use super::rows::{Cell, centres};

/// The height of a lock's box.
pub(super) const BOX_HEIGHT: i32 = 38;
const ROW_HEIGHT: f64 = 48.0;
const LANE_HEIGHT: f64 = 10.0;
const GROUP_GAP: i32 = 44;

/// The smallest and the largest gap between two columns. Steep arrows widen a gap.
const COLUMN_GAPS: (i32, i32) = (60, 180);

/// The number of columns after which a group continues below, like a line of text.
const N_COLUMNS_MAX: usize = 22;

/// The width up to which groups are put side by side, unless one of them is wider.
const SHELF_WIDTH: i32 = 860;

/// A position, as `(x, y)`.
pub(super) type Point = (i32, i32);

/// The box of a lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct LockBox {
    /// The index of the lock in `LockGraph::nodes`.
    pub(super) lock: usize,
    /// The middle of the left side.
    pub(super) left: Point,
    pub(super) width: i32,
}

/// The path of an arrow.
#[derive(Debug)]
pub(super) struct Route {
    /// The index in `Diagram::arrows`.
    pub(super) arrow_idx: usize,
    /// The points, from the right side of one box to the left side of another.
    pub(super) points: Vec<Point>,
    /// `true` if the arrow's head is at the first point.
    pub(super) is_backward: bool,
}

/// A connected group of locks, in its own coordinates.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) boxes: Vec<LockBox>,
    pub(super) routes: Vec<Route>,
    pub(super) width: i32,
    pub(super) height: i32,
}

/// The arrows that share a lane: those that leave one lock, or those that reach one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Bundle {
    Leaving(usize),
    /// Dashed arrows share a lane only from a common start, where their dashes coincide.
    LeavingDashed(usize),
    Reaching(usize),
    Alone(usize),
}

/// Lays out the connected groups of the arrows that `is_wanted` accepts. Groups with cycles come
/// first, then the larger ones. `widths` has the width of each node's box.
pub(super) fn groups(
    diagram: &Diagram<'_>,
    widths: &[i32],
    is_wanted: impl Fn(&Arrow) -> bool,
) -> Vec<Group> {
    let all = diagram.arrows.iter().enumerate();
    let wanted: Vec<(usize, &Arrow)> = all.filter(|(_, arrow)| is_wanted(arrow)).collect();
    let mut leader: Vec<usize> = (0..widths.len()).collect();
    for (_, arrow) in &wanted {
        let (kept, merged) = (leader[arrow.from], leader[arrow.to]);
        for lock in &diagram.locks {
            if leader[*lock] == merged {
                leader[*lock] = kept;
            }
        }
    }

    let mut members: BTreeMap<usize, Vec<(usize, &Arrow)>> = BTreeMap::new();
    for numbered in wanted {
        let group = members.entry(leader[numbered.1.from]).or_default();
        group.push(numbered);
    }
    let mut members: Vec<_> = members.into_iter().collect();
    members.sort_by_key(|(_, arrows)| Reverse((arrows[0].1.in_cycle, arrows.len())));
    let lay_out = |(group_leader, arrows): (usize, Vec<(usize, &Arrow)>)| {
        let mut locks = diagram.locks.clone();
        locks.retain(|lock| leader[*lock] == group_leader);
        group(&locks, &arrows, widths)
    };
    members.into_iter().map(lay_out).collect()
}

/// Packs groups in rows. Returns the top left corner of each, and the size of the whole.
pub(super) fn packed(groups: &[Group]) -> (Vec<Point>, Point) {
    let area = |it: &Group| i64::from(it.width + GROUP_GAP) * i64::from(it.height + GROUP_GAP);
    let square = groups.iter().map(area).sum::<i64>().isqrt();
    let widest = groups.iter().map(|group| group.width).max().unwrap_or(0);
    let shelf_width = square.max(widest.max(SHELF_WIDTH).into());

    let mut corners = Vec::new();
    let ((mut x, mut y), (mut width, mut height)) = ((0, 0), (0, 0));
    for group in groups {
        if i64::from(x + group.width) > shelf_width {
            (x, y) = (0, height + GROUP_GAP / 2);
        }
        corners.push((x, y));
        (width, height) = (width.max(x + group.width), height.max(y + group.height));
        x += group.width + GROUP_GAP;
    }
    (corners, (width, height))
}

fn group(locks: &[usize], arrows: &[(usize, &Arrow)], widths: &[i32]) -> Group {
    let position: BTreeMap<usize, usize> = locks.iter().copied().zip(0..).collect();
    let pair = |arrow: &Arrow| {
        let (from, to) = (position[&arrow.from], position[&arrow.to]);
        (from.min(to), from.max(to))
    };
    let shown = arrows.iter().filter(|(_, arrow)| !arrow.is_implied);
    let pairs: Vec<(usize, usize)> = shown.map(|(_, arrow)| pair(arrow)).collect();
    let lock_cell = |column_idx| cell(column_idx, ROW_HEIGHT);
    let mut cells: Vec<Cell> = columns(locks.len(), &pairs)
        .into_iter()
        .map(lock_cell)
        .collect();

    let mut lanes = BTreeMap::new();
    let mut all_waypoints = Vec::new();
    for &(arrow_idx, arrow) in arrows {
        let (left, right) = pair(arrow);
        let is_backward = position[&arrow.from] == right;
        let n_columns = cells[right].column_idx - cells[left].column_idx;
        let bundle = match arrow {
            _ if is_backward || arrow.in_cycle => Bundle::Alone(arrow_idx),
            _ if !arrow.is_certain => Bundle::LeavingDashed(left),
            _ => busier_end(&pairs, (left, right)),
        };
        let waypoints = match arrow.is_implied || n_columns > N_COLUMNS_MAX {
            true => vec![left, right],
            false => thread(&mut cells, &mut lanes, bundle, (left, right)),
        };
        all_waypoints.push((arrow_idx, waypoints, is_backward));
    }

    let lock_widths: Vec<i32> = locks.iter().map(|lock| widths[*lock]).collect();
    let (sides, (width, height)) = cell_sides(&cells, &lock_widths);
    let boxes = locks
        .iter()
        .zip(&sides)
        .map(|(&lock, &(left, right))| LockBox {
            lock,
            left,
            width: right.0 - left.0,
        });

    let route = |(arrow_idx, waypoints, is_backward): (usize, Vec<usize>, bool)| {
        let hops = waypoints.windows(2);
        Route {
            arrow_idx,
            points: hops
                .flat_map(|hop| [sides[hop[0]].1, sides[hop[1]].0])
                .collect(),
            is_backward,
        }
    };
    let mut routes: Vec<Route> = all_waypoints.into_iter().map(route).collect();
    let all = routes.iter_mut().zip(arrows);
    let in_rings = all.filter(|(_, (_, arrow))| arrow.in_ring && !arrow.is_implied);
    spread_ends(in_rings.map(|(route, _)| route).collect());

    Group {
        boxes: boxes.collect(),
        routes,
        width,
        height,
    }
}

fn cell(column_idx: usize, height: f64) -> Cell {
    Cell {
        column_idx,
        height,
        left: Vec::new(),
        right: Vec::new(),
    }
}

/// Bundles an arrow with the others of its busier end.
fn busier_end(pairs: &[(usize, usize)], (left, right): (usize, usize)) -> Bundle {
    let n_leaving = pairs.iter().filter(|pair| pair.0 == left).count();
    let n_reaching = pairs.iter().filter(|pair| pair.1 == right).count();
    if n_leaving >= n_reaching {
        Bundle::Leaving(left)
    } else {
        Bundle::Reaching(right)
    }
}

/// Joins two cells through a lane in each column between them. Returns all cells on the way.
fn thread(
    cells: &mut Vec<Cell>,
    lanes: &mut BTreeMap<(Bundle, usize), usize>,
    bundle: Bundle,
    (left, right): (usize, usize),
) -> Vec<usize> {
    let height = match bundle {
        Bundle::Alone(_) => 2.0 * LANE_HEIGHT,
        _ => LANE_HEIGHT,
    };
    let mut waypoints = vec![left];
    for column_idx in cells[left].column_idx + 1..cells[right].column_idx {
        waypoints.push(*lanes.entry((bundle, column_idx)).or_insert_with(|| {
            cells.push(cell(column_idx, height));
            cells.len() - 1
        }));
    }
    waypoints.push(right);

    for hop in waypoints.windows(2) {
        if !cells[hop[0]].right.contains(&hop[1]) {
            cells[hop[0]].right.push(hop[1]);
            cells[hop[1]].left.push(hop[0]);
        }
    }
    waypoints
}

/// Returns the middles of each cell's left and right side, and the size of the group. The first
/// cells are the locks, which need the given widths.
fn cell_sides(cells: &[Cell], lock_widths: &[i32]) -> (Vec<(Point, Point)>, Point) {
    let n_columns = cells.iter().map(|cell| cell.column_idx + 1).max();
    let mut widths = vec![0; n_columns.unwrap_or(0)];
    for (cell, width) in cells.iter().zip(lock_widths) {
        widths[cell.column_idx] = widths[cell.column_idx].max(*width);
    }
    let centres = centres(cells);
    let bottoms = cells
        .iter()
        .zip(&centres)
        .map(|(it, y)| y + it.height / 2.0);
    let line_height = bottoms.fold(0.0, f64::max).ceil() as i32;

    let mut gaps = vec![COLUMN_GAPS.0; widths.len()];
    for (cell, y) in cells.iter().zip(&centres) {
        for next in &cell.right {
            let wanted = (centres[*next] - y).abs() as i32 / 4;
            gaps[cell.column_idx] = wanted.clamp(gaps[cell.column_idx], COLUMN_GAPS.1);
        }
    }

    let mut corners = Vec::new();
    let (mut width, mut height) = (0, 0);
    for line in widths.chunks(N_COLUMNS_MAX) {
        let (mut x, top) = (0, if height > 0 { height + GROUP_GAP } else { 0 });
        for column_width in line {
            let gap = gaps[corners.len()];
            corners.push((x, top));
            width = width.max(x + column_width);
            x += column_width + gap;
        }
        height = top + line_height;
    }

    let sides = cells.iter().zip(centres).map(|(cell, centre)| {
        let (x, top) = corners[cell.column_idx];
        let y = top + centre.round() as i32;
        ((x, y), (x + widths[cell.column_idx], y))
    });
    (sides.collect(), (width, height))
}

/// Spreads the ends of routes over the side of the box that they share, so that arrows in opposite
/// directions stay apart.
fn spread_ends(mut routes: Vec<&mut Route>) {
    let mut ends = Vec::new();
    for (route_idx, route) in routes.iter().enumerate() {
        let last = route.points.len() - 1;
        for (end, next) in [(0, 1), (last, last - 1)] {
            let order = (route.points[next].1, route.is_backward);
            ends.push((route.points[end], order, route_idx, end));
        }
    }
    ends.sort_unstable();

    for side in ends.chunk_by(|a, b| a.0 == b.0) {
        let n_gaps = side.len() as i32 - 1;
        let extent = (14 * n_gaps).min(BOX_HEIGHT - 14);
        for (at, &(_, _, route_idx, end)) in (0..).zip(side) {
            routes[route_idx].points[end].1 += extent * at / n_gaps.max(1) - extent / 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use interlock_lockgraph::LockGraph;

    use super::*;
    use crate::graph::drawing::svg::LIMITS;
    use crate::sample::graph::{graph_of, random_graph};

    fn groups_of(graph: &LockGraph) -> Vec<Group> {
        let cycles = graph.cycles();
        let diagram = Diagram::new(graph, &cycles, LIMITS);
        groups(&diagram, &vec![100; graph.nodes.len()], |_| true)
    }

    #[test]
    fn boxes_do_not_overlap_and_stay_inside_the_picture() {
        for seed in 0..30 {
            let groups = groups_of(&random_graph(seed, 60, 30 + 3 * seed as usize));
            let (corners, (width, height)) = packed(&groups);
            let mut seen: Vec<Point> = Vec::new();
            for (group, corner) in groups.iter().zip(corners) {
                for LockBox { left, .. } in &group.boxes {
                    let (x, y) = (corner.0 + left.0, corner.1 + left.1 - BOX_HEIGHT / 2);
                    assert!(x >= 0 && x + 100 <= width, "seed {seed}");
                    assert!(y >= 0 && y + BOX_HEIGHT <= height, "seed {seed}");
                    let overlaps =
                        |it: &Point| (it.0 - x).abs() < 100 && (it.1 - y).abs() < BOX_HEIGHT;
                    assert!(!seen.iter().any(overlaps), "seed {seed}");
                    seen.push((x, y));
                }
            }
        }
    }

    #[test]
    fn stars_chains_and_pairs_give_compact_pictures() {
        let shapes: [fn(usize) -> (usize, usize); 4] = [
            |lock| (0, lock),
            |lock| (lock, 0),
            |lock| (lock - 1, lock),
            |lock| (lock & !1, lock | 1),
        ];
        for shape in shapes {
            let (_, (width, height)) = packed(&groups_of(&graph_of(300, (1..300).map(shape))));
            assert!(width < 4_000 && height < 4_000, "{width} by {height}");
        }
    }

    #[test]
    fn a_group_with_a_cycle_comes_before_a_larger_one() {
        let groups = groups_of(&graph_of(6, [(0, 1), (1, 2), (2, 3), (4, 5), (5, 4)]));
        let sizes: Vec<usize> = groups.iter().map(|group| group.boxes.len()).collect();
        assert_eq!(sizes, [2, 4]);
    }
}
