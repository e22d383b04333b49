//! Assigns the locks of a connected group to columns, so that arrows lead from left to right.

/// The number of locks that a column may have even in a small group.
const N_ROWS_MIN: usize = 24;

/// Returns the column of each of `n_locks` locks. In each pair, the first lock has the lower index
/// and gets the lower column.
pub(super) fn columns(n_locks: usize, pairs: &[(usize, usize)]) -> Vec<usize> {
    let (mut before, mut after) = (vec![Vec::new(); n_locks], vec![Vec::new(); n_locks]);
    for &(left, right) in pairs {
        after[left].push(right);
        before[right].push(left);
    }

    let mut layer = vec![0; n_locks];
    for lock in 0..n_locks {
        let earliest = before[lock].iter().map(|left| layer[*left] + 1).max();
        layer[lock] = earliest.unwrap_or(0);
    }
    // A lock moves right if that shortens at least as many arrows as it lengthens.
    for lock in (0..n_locks).rev() {
        let latest = after[lock].iter().map(|right| layer[*right] - 1).min();
        if let Some(latest) = latest.filter(|_| after[lock].len() >= before[lock].len()) {
            layer[lock] = latest;
        }
    }

    // No arrow joins two locks of one layer, so a tall layer can be split anywhere.
    let n_rows_max = N_ROWS_MIN.max(3 * n_locks.isqrt());
    let mut locks: Vec<usize> = (0..n_locks).collect();
    locks.sort_by_key(|&lock| (layer[lock], before[lock].is_empty(), after[lock].len()));
    let parts = locks
        .chunk_by(|a, b| layer[*a] == layer[*b])
        .flat_map(|all| {
            let n_parts = all.len().div_ceil(n_rows_max);
            all.chunks(all.len().div_ceil(n_parts))
        });
    let mut column = vec![0; n_locks];
    for (column_idx, part) in parts.enumerate() {
        for lock in part {
            column[*lock] = column_idx;
        }
    }
    column
}
