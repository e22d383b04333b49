//! Places the cells of each column from top to bottom, so that arrows are short and rarely cross.

/// The number of sweeps that reorder the columns.
const N_SWEEPS: usize = 12;

/// The number of rounds that straighten the arrows.
const N_ROUNDS: usize = 24;

/// A lock, or a lane in which arrows cross a column.
pub(super) struct Cell {
    pub(super) column_idx: usize,
    /// The height, including the margin.
    pub(super) height: f64,
    /// The cells of the previous column that share an arrow with this one.
    pub(super) left: Vec<usize>,
    /// The cells of the next column that share an arrow with this one.
    pub(super) right: Vec<usize>,
}

/// Returns the vertical centre of each cell. The highest cell starts at 0.
pub(super) fn centres(cells: &[Cell]) -> Vec<f64> {
    let mut columns = depth_first_columns(cells);
    let mut centre = vec![0.0; cells.len()];
    for column in &columns {
        stack(cells, column, &vec![0.0; column.len()], &mut centre);
    }

    for _ in 0..N_SWEEPS {
        for column in &mut columns {
            reorder(cells, column, &mut centre, |cell| &cell.left);
        }
        for column in columns.iter_mut().rev() {
            reorder(cells, column, &mut centre, |cell| &cell.right);
        }
    }
    for _ in 0..N_ROUNDS {
        for column in &columns {
            let wish = |&at: &usize| {
                let neighbours = cells[at].left.iter().chain(&cells[at].right);
                mean(&centre, neighbours).unwrap_or(centre[at])
            };
            let wishes: Vec<f64> = column.iter().map(wish).collect();
            stack(cells, column, &wishes, &mut centre);
        }
    }

    let tops = cells.iter().zip(&centre).map(|(it, y)| y - it.height / 2.0);
    let top = tops.fold(f64::INFINITY, f64::min);
    centre.iter().map(|y| y - top).collect()
}

/// Lists the cells of each column in depth-first order, which keeps a branch together.
fn depth_first_columns(cells: &[Cell]) -> Vec<Vec<usize>> {
    let n_columns = cells.iter().map(|cell| cell.column_idx + 1).max();
    let mut columns = vec![Vec::new(); n_columns.unwrap_or(0)];
    let mut is_seen = vec![false; cells.len()];
    let mut open: Vec<usize> = (0..cells.len()).rev().collect();
    while let Some(at) = open.pop() {
        if !std::mem::replace(&mut is_seen[at], true) {
            columns[cells[at].column_idx].push(at);
            open.extend(cells[at].left.iter().chain(&cells[at].right));
        }
    }
    columns
}

/// Sorts a column by the barycentre of each cell's neighbours on one side.
fn reorder(
    cells: &[Cell],
    column: &mut Vec<usize>,
    centre: &mut [f64],
    side: impl Fn(&Cell) -> &Vec<usize>,
) {
    let wish = |at: usize| mean(centre, side(&cells[at]).iter()).unwrap_or(centre[at]);
    let mut wished: Vec<(usize, f64)> = column.iter().map(|&at| (at, wish(at))).collect();
    wished.sort_by(|a, b| a.1.total_cmp(&b.1));

    // Among equals, the busiest cell goes to the middle. A lane that feeds a whole column would
    // otherwise pass at one end, and the columns would form a staircase.
    for equals in wished.chunk_by_mut(|a, b| a.1 == b.1) {
        let degree =
            |at: &usize| cells[equals[*at].0].left.len() + cells[equals[*at].0].right.len();
        let busiest = (0..equals.len()).max_by_key(degree);
        if let Some(busiest) = busiest.filter(|at| degree(at) > equals.len() / 2 + 2) {
            equals.swap(busiest, equals.len() / 2);
        }
    }

    let wishes: Vec<f64>;
    (*column, wishes) = wished.into_iter().unzip();
    stack(cells, column, &wishes, centre);
}

fn mean<'a>(centre: &[f64], cells: impl Iterator<Item = &'a usize>) -> Option<f64> {
    let (sum, n_cells) = cells.fold((0.0, 0.0), |(sum, n), at| (sum + centre[*at], n + 1.0));
    (n_cells > 0.0).then(|| sum / n_cells)
}

/// Moves the cells of a column as near to their wished centres as their order allows. Cells that
/// would overlap form a block, which moves by the mean of their wishes (isotonic regression).
fn stack(cells: &[Cell], column: &[usize], wishes: &[f64], centre: &mut [f64]) {
    let mut blocks: Vec<(f64, usize)> = Vec::new();
    let mut bottom = 0.0;
    for (&at, wish) in column.iter().zip(wishes) {
        centre[at] = bottom + cells[at].height / 2.0;
        bottom += cells[at].height;
        let (mut shift, mut n_cells) = (wish - centre[at], 1);
        while let Some((above, n_above)) = blocks.pop_if(|(above, _)| *above > shift) {
            let total = above * n_above as f64 + shift * n_cells as f64;
            n_cells += n_above;
            shift = total / n_cells as f64;
        }
        blocks.push((shift, n_cells));
    }

    let shifts = blocks
        .iter()
        .flat_map(|&(shift, n)| std::iter::repeat_n(shift, n));
    for (&at, shift) in column.iter().zip(shifts) {
        centre[at] += shift;
    }
}
