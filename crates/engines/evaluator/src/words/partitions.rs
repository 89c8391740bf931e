//! Keeps a table of the numbers of partitions that fit a word.

/// The table has p(n) for every n below this.
const TABLE_END: usize = 1401;

/// By Euler's pentagonal number theorem, p(n) sums p(n - k (3k - 1) / 2) and p(n - k (3k + 1) / 2) over all k from 1 on,
/// with alternating signs. A partial sum may wrap.
static PARTITIONS: [i128; TABLE_END] = {
    let mut table = [0_i128; TABLE_END];
    table[0] = 1;
    let mut n = 1;
    while n < TABLE_END {
        let mut k = 1;
        while let Some(rest) = n.checked_sub(k * (3 * k - 1) / 2) {
            let terms = table[rest] + if rest >= k { table[rest - k] } else { 0 };
            table[n] = table[n].wrapping_add(if k % 2 == 1 { terms } else { -terms });
            k += 1;
        }
        n += 1;
    }
    table
};

/// A negative number has no partition.
pub(super) fn partitions(n: i128) -> Option<i128> {
    if n < 0 { Some(0) } else { PARTITIONS.get(usize::try_from(n).ok()?).copied() }
}
