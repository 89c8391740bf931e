//! Lists the widths of the first groups of a number. The next number often has most of these groups too.

use job::claims::Radix;

use crate::digit_file::groups::DigitGroup;

const GROUPS_MAX: usize = 256;

#[derive(Default)]
pub(in crate::digit_file) struct WidthCache {
    radix: Option<Radix>,
    widths: Vec<usize>,
    /// The offset behind each group.
    ends: Vec<u64>,
}

impl WidthCache {
    /// Returns the widths of the groups at the start of `text` while their gaps are plain. The text begins at `offset`.
    pub(in crate::digit_file) fn plain_widths(&mut self, text: &[u8], offset: u64, radix: Radix) -> &[usize] {
        let is_plain = |group: &DigitGroup<'_>| group.gap_before().is_plain();
        let Some(first) = DigitGroup::all(text, radix).next().filter(is_plain) else { return &[] };
        // The end of the previous text may have cut its last group.
        self.widths.pop();
        self.ends.pop();
        let known =
            self.ends.binary_search(&(offset + first.end as u64)).ok().filter(|_| self.radix == Some(radix));
        let passed = known.unwrap_or(self.ends.len());
        self.widths.drain(..passed);
        self.ends.drain(..passed);
        self.radix = Some(radix);

        let from = self.ends.last().and_then(|end| usize::try_from(end - offset).ok()).unwrap_or(0);
        for group in
            DigitGroup::behind(text, from, radix).take(GROUPS_MAX - self.ends.len()).take_while(is_plain)
        {
            self.widths.push(group.width());
            self.ends.push(offset + group.end as u64);
        }
        self.widths[0] = first.width();
        &self.widths
    }
}
