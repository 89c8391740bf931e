//! Reads a text from number to number, and accounts for every line between them.

use job::claims::{DigitsEnd, LineSpan, SkipReason, SpotCheck};
use wire::limits::{CLAIM_NUMBERS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX};

use super::{
    DigitFileError,
    bounds::{NumberAhead, NumberEnd},
    cache::search::LineSearch,
    characters::take_digits,
    closing::{NumberSuffix, NumberTail},
    content::{ContentFinder, TAIL_BYTES_MAX, TextContent},
    history::extent::NumberExtent,
    identity::Identity,
    integer_part,
    label::NumberLabel,
    likeness::Kinship,
    lines::{DigitLine, TextCursor},
    literals::LiteralLog,
    numbers::{FoundNumber, NumberSink},
    opening::{self, BareDigits},
    run::{self, RunCaches},
    selection::{self, DigitFile},
    skips::SkipLog,
    source::DigitSource,
    table::DigitRow,
};

/// The most numbers that are read, including those that are near no constant.
const FOUND_NUMBERS_MAX: usize = 20 * CLAIM_NUMBERS_MAX;
/// A line of this many digits after a closed number shows that it goes on.
const LINE_DIGITS_MIN: usize = 10;

pub(super) fn read(source: DigitSource<'_>, sink: NumberSink<'_, '_>) -> Result<DigitFile, DigitFileError> {
    let source = if sink.likeness.is_before_version_3() { source } else { source.without_invisible()? };
    let mut cursor = TextCursor::new(source);
    if sink.likeness.is_form_claimed() && !sink.likeness.is_guessed {
        let (integer, decimals) = sink.likeness.beginning();
        integer_part::join(cursor.source.unread_mut(), integer, decimals);
    }
    let mut reader = TextReader {
        cursor,
        skips: SkipLog::new(sink.likeness.knows_values().then(LiteralLog::default)),
        sink,
        spots: Vec::new(),
        caches: TextCaches::default(),
        run_caches: RunCaches::default(),
    };
    loop {
        reader.cursor.look_ahead(reader.sink.total())?;
        let has_stopped = reader.sink.found.last().is_some_and(|number| number.form.end == DigitsEnd::Unread);
        if has_stopped || reader.cursor.rest().is_empty() {
            return reader.finish();
        }
        let (end, content) = reader.next_content()?;
        let bytes = reader.cursor.bytes_to(end);
        match content {
            TextContent::Nothing => reader.pass_over(bytes),
            TextContent::Table(rows) => reader.read_table(end, rows)?,
            TextContent::Number(..) if reader.sink.found.len() == FOUND_NUMBERS_MAX => {
                reader.pass_over(bytes);
                return Err(DigitFileError::TooManyNumbers { line: reader.cursor.line_number() });
            }
            TextContent::Number(number, extent) => {
                reader.pass_over(bytes);
                reader.read_number(&number, extent)?;
            }
        }
    }
}

/// Findings about the lines that the cursor sees.
#[derive(Default)]
struct TextCaches {
    /// The value of [`TextCursor::refills`] for which they hold.
    refills: u64,
    content: ContentFinder,
    /// Whether the next line has more digits of a number, if the text after the number is apart or touches it.
    continuations: [LineSearch<bool>; 2],
}

impl TextCaches {
    /// Forgets everything if the look-ahead has grown, because its last lines may then read differently.
    fn current(&mut self, cursor: &TextCursor<'_>) -> &mut Self {
        if self.refills != cursor.refills {
            *self = Self { refills: cursor.refills, ..Self::default() };
        }
        self
    }
}

struct TextReader<'i, 'a, 's> {
    cursor: TextCursor<'i>,
    sink: NumberSink<'a, 's>,
    skips: SkipLog,
    spots: Vec<SpotCheck>,
    caches: TextCaches,
    run_caches: RunCaches,
}

impl TextReader<'_, '_, '_> {
    /// Examines the next section. Returns an offset, and the content up to there.
    fn next_content(&mut self) -> Result<(u64, TextContent), DigitFileError> {
        let cursor = &self.cursor;
        let likeness = self.sink.likeness;
        let has_room = !likeness.is_before_version_3()
            || self.sink.found.len() < CLAIM_NUMBERS_MAX && (cursor.offset == 0 || !likeness.is_blind());
        if !has_room {
            return Ok((
                cursor.lines().last().map_or(cursor.offset, |line| line.end()),
                TextContent::Nothing,
            ));
        }
        self.caches.current(cursor).content.find(cursor, likeness)
    }

    fn pass_over(&mut self, bytes: usize) {
        self.cursor.pass(bytes, |line, text| self.skips.note(SkipReason::Text, line.number, text));
    }

    /// Leaves the cursor at offset `end`.
    fn read_table(&mut self, end: u64, rows: Vec<DigitRow>) -> Result<(), DigitFileError> {
        for row in rows {
            self.pass_over(self.cursor.bytes_to(row.offset));
            let Some(line) = self.cursor.line() else { break };
            if row.place > DECIMALS_MAX {
                self.skips.note(SkipReason::Far, line.number, line.text);
            } else {
                self.skips.read(line.number);
                self.skips.note(SkipReason::Beside, line.number, &line.text[row.bytes..]);
                self.spots.push(SpotCheck { place: row.place, digits: row.digits, line: Some(line.number) });
            }
            self.cursor.skip_line(line.bytes);
        }
        self.pass_over(self.cursor.bytes_to(end));
        if self.spots.len() > CLAIM_SPOTS_MAX { Err(DigitFileError::TableTooLong) } else { Ok(()) }
    }

    /// A stray character is an error in the claimed constant. In another number, the selection decides.
    fn read_number(
        &mut self,
        number: &NumberAhead,
        extent: Option<NumberExtent>,
    ) -> Result<(), DigitFileError> {
        let Some(line) = self.cursor.line() else { return Ok(()) };
        let offset = self.cursor.offset;
        self.skips.read(line.number);
        self.skips.note(SkipReason::Beside, line.number, &line.text[..number.begins]);
        self.sink.begin(NumberLabel::of(&line.text[..number.begins]), number.lead.clone(), number.radix);
        self.sink.reach(line.number);
        let first_line = line.number;
        let has_label = number.has_label;
        let may_be_chance = !number.is_convincing && extent.is_none();
        let closed = self.read_digits(number, extent).and_then(|end| self.close(end, has_label));
        let (NumberClosing { suffix, is_in_sentence }, error) = match closed {
            Ok(closing) => (closing, None),
            Err(error @ DigitFileError::Stray { .. }) => (NumberClosing::default(), Some(error)),
            Err(error) => return Err(error),
        };
        let is_cut_short = self.cursor.source.is_cut_short();
        let is_first = self.sink.found.is_empty();
        let mut found = self.sink.end(suffix)?;
        if let Some(found) = found.as_mut().filter(|found| may_be_chance && found.kinship.is_like_claim()) {
            found.kinship = Kinship::Unknown;
            found.identity = Identity::Unknown;
        }
        match (found, error) {
            (Some(found), Some(error)) if found.identity.is_like_claim() => return Err(error),
            (Some(found), error) => {
                if is_cut_short && found.form.end == DigitsEnd::Reached {
                    found.form.end = DigitsEnd::Missing;
                }
                found.is_in_sentence = is_in_sentence && found.form.lines == Some(LineSpan::of(first_line));
                if error.is_some() {
                    // The selection passes over such a number.
                    found.form.doubts.passed = Vec::new();
                }
                found.error = error;
            }
            (None, Some(error)) if is_first => return Err(error),
            (None, _) => self.skips.add(SkipReason::Text, LineSpan::of(first_line)),
        }
        if self.cursor.offset == offset {
            self.pass_over(self.cursor.line().map_or(0, |line| line.bytes));
        }
        Ok(())
    }

    /// Leaves the cursor behind the digits.
    fn read_digits(
        &mut self,
        number: &NumberAhead,
        extent: Option<NumberExtent>,
    ) -> Result<NumberEnd, DigitFileError> {
        let Self { cursor, sink, skips, run_caches, .. } = self;
        match extent {
            Some(extent) => extent.read(number.at, cursor, sink, skips),
            None => run::read(number, cursor, sink, skips, run_caches),
        }
    }

    /// Reads what follows a number.
    fn close(&mut self, end: NumberEnd, has_label: bool) -> Result<NumberClosing, DigitFileError> {
        let (NumberEnd::InLine { is_glued } | NumberEnd::BeforeText { is_glued }, Some(line)) =
            (end, self.cursor.line())
        else {
            return Ok(NumberClosing::default());
        };
        let likeness = self.sink.likeness;
        let opens = |line: &DigitLine<'_>| {
            let start = DigitLine { text: &line.text[..line.text.len().min(TAIL_BYTES_MAX)], ..*line };
            opening::find(&start, 0, likeness, BareDigits::All)
                .is_some_and(|it| it.is_known || !is_glued || it.begins > 0)
        };
        let suffix = NumberSuffix::at(line.onward, self.sink.radix(), likeness.exponent_end());
        let tail =
            NumberTail { text: &line.text[..line.text.len().min(TAIL_BYTES_MAX)], is_glued, has_label };
        let is_in_sentence = tail.is_in_sentence() && suffix.is_none();
        let goes_on = |next: &DigitLine<'_>| {
            let mut digits = Vec::new();
            take_digits(next.text, &mut digits).is_empty() && digits.len() >= LINE_DIGITS_MIN && !opens(next)
        };
        let search = &mut self.caches.current(&self.cursor).continuations[usize::from(is_glued)];
        let next = search
            .find(&self.cursor, line.end()..u64::MAX, |next| (!next.is_filler()).then(|| goes_on(next)));
        let is_last = tail.is_final() || !next.is_some_and(|(_, goes_on)| goes_on);
        let must_close = matches!(end, NumberEnd::InLine { .. });
        if must_close && !(is_last && (suffix.is_some() || tail.closes()) || opens(&line)) {
            return Err(line.stray(0));
        }
        let suffix = suffix.unwrap_or_default();
        self.cursor.pass(suffix.bytes, |_, _| {});
        Ok(NumberClosing { suffix, is_in_sentence })
    }

    fn finish(mut self) -> Result<DigitFile, DigitFileError> {
        for lines in self.cursor.source.eraser.take().map_or_else(Vec::new, |eraser| eraser.lines) {
            let is_within = |span: LineSpan| span.first <= lines.first && lines.last <= span.last;
            let is_beside = self.sink.found.iter().filter_map(|number| number.form.lines).any(is_within);
            self.skips.add(if is_beside { SkipReason::Beside } else { SkipReason::Text }, lines);
        }
        // A spot check may list the digits that follow a number. A place next to the number's end is rather an offset.
        for FoundNumber { form, digits, .. } in &mut self.sink.found {
            let lists_next =
                |spot: &&SpotCheck| (spot.place - spot.digits.len() as u64..spot.place - 1).contains(digits);
            for spot in self.spots.iter().filter(lists_next) {
                form.doubts.passed.retain(|group| Some(group.line) != spot.line);
            }
        }
        self.spots.sort_unstable();
        for lines in &self.sink.dropped {
            self.skips.add(SkipReason::Unknown, *lines);
        }
        let LiteralLog { known, unknown } = self.skips.literals.take().unwrap_or_default();
        for (line, literal) in known {
            self.sink.add_literal(line, literal)?;
        }
        selection::select(self.sink, self.spots, self.skips, unknown)
    }
}

/// What the text after a number says about it.
#[derive(Default)]
struct NumberClosing {
    suffix: NumberSuffix,
    is_in_sentence: bool,
}
