//! Reads a text from number to number, and accounts for every line between them.
//!
//! A *section* reaches up to the line of the next opening. It may hold a run of decimals without an opening, or a
//! table. In a text that has nothing else, any digits are one of the two. In others they must be convincing.

use job::claims::{DigitsEnd, LineSpan, Radix, SkipReason, SpotCheck};
use wire::limits::{CLAIM_NUMBERS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX};

use super::{
    DigitFileError,
    bounds::{NumberAhead, NumberEnd},
    characters::{as_decimals, count_digits, take_digits, trim_start},
    closing::{NumberSuffix, NumberTail},
    first_digits,
    gap::TextGap,
    history::extent::NumberExtent,
    layout::{self, TextLayout},
    likeness::{Kinship, Likeness, NumberLead},
    lines::{DigitLine, TextCursor},
    numbering::LineNumbering,
    numbers::{FoundNumber, NumberSink},
    opening::{self, BareDigits, NumberOpening},
    run,
    selection::{self, DigitFile},
    skips::SkipLog,
    source::DigitSource,
    start::DigitStart,
    table::SpotRows,
};

/// The number of lines that are examined: enough for the largest table below a long preamble.
const LINES_MAX: usize = 4 * CLAIM_SPOTS_MAX;
/// The most numbers that are read, including those that are near no constant.
const FOUND_NUMBERS_MAX: usize = 20 * CLAIM_NUMBERS_MAX;
/// How much of a line after a number is examined.
const TAIL_BYTES_MAX: usize = 256;
/// A line of this many digits after a closed number shows that it goes on.
const LINE_DIGITS_MIN: usize = 10;

pub(super) fn read(source: DigitSource<'_>, sink: NumberSink<'_, '_>) -> Result<DigitFile, DigitFileError> {
    let source = if sink.likeness.is_of_earlier_version() { source } else { source.without_invisible()? };
    let mut reader =
        TextReader { cursor: TextCursor::new(source), sink, skips: SkipLog::default(), spots: Vec::new() };
    loop {
        reader.cursor.look_ahead(reader.sink.total())?;
        let has_stopped = reader.sink.found.last().is_some_and(|number| number.form.end == DigitsEnd::Unread);
        if has_stopped || reader.cursor.rest().is_empty() {
            return reader.finish();
        }
        let (bytes, content) = reader.next_content()?;
        match content {
            TextContent::Nothing => reader.pass_over(bytes),
            TextContent::Table(rows) => reader.read_table(bytes, &rows)?,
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

/// What the next bytes of a text hold, or for a number what follows them.
enum TextContent {
    Nothing,
    Table(SpotRows),
    /// It has an extent if the file is read for an earlier manifest.
    Number(NumberAhead, Option<NumberExtent>),
}

struct TextReader<'i, 'a, 's> {
    cursor: TextCursor<'i>,
    sink: NumberSink<'a, 's>,
    skips: SkipLog,
    spots: Vec<SpotCheck>,
}

impl TextReader<'_, '_, '_> {
    /// Examines the next section. Returns a number of bytes with their content.
    fn next_content(&self) -> Result<(usize, TextContent), DigitFileError> {
        let likeness = self.sink.likeness;
        let is_first = self.cursor.offset == 0;
        let has_room = !likeness.is_of_earlier_version()
            || self.sink.found.len() < CLAIM_NUMBERS_MAX && (is_first || !likeness.is_blind());
        let offset_of = |line: &DigitLine<'_>| self.cursor.rest().len() - line.onward.len();
        let mut lines = Vec::new();
        let mut bytes = 0;
        let mut next = None;
        let mut is_whole = true;
        for line in self.cursor.lines() {
            next = has_room
                .then(|| opening::find(&line, 0, likeness, BareDigits::Distinct))
                .flatten()
                .map(|it| (line, it));
            if next.is_some() || lines.len() == LINES_MAX && !is_first {
                break;
            }
            bytes += line.bytes;
            if has_room && line.characters_before == 0 && !line.is_filler() {
                is_whole &= lines.len() < LINES_MAX;
                lines.extend(is_whole.then_some(line));
            }
        }
        is_whole &= next.is_some() || self.cursor.source.has_ended() && bytes == self.cursor.rest().len();
        let is_only = is_first && next.is_none();
        let layout = layout::first_of(&lines, likeness);
        let section = self
            .cursor
            .lines()
            .take_while(|line| offset_of(line) < bytes && !likeness.is_of_earlier_version());
        if let Some((line, opening)) = opening::behind_numbers(section.take(LINES_MAX), likeness) {
            match &layout {
                Ok(Some(TextLayout::Run(start, _)))
                    if starts_constant(&lines, start, (line.index, opening.begins), likeness) => {}
                Ok(Some(TextLayout::Table(rows)))
                    if rows
                        .in_line(line.index)
                        .is_some_and(|(spot, _)| spot.place == spot.digits.len() as u64)
                        && !rows.are_part_of_run(&lines) => {}
                Ok(Some(TextLayout::Table(rows)))
                    if rows.is_convincing()
                        && rows.first_index() < line.index
                        && rows.in_line(line.index).is_none() =>
                {
                    bytes = offset_of(&line);
                }
                _ => {
                    return Ok((offset_of(&line), self.opened(&[], &line, opening)));
                }
            }
        }
        match layout {
            Err(error) if is_only => return Err(error),
            Ok(Some(TextLayout::Table(_))) if is_only && !is_whole => {
                return Err(DigitFileError::TableTooLong);
            }
            Ok(Some(TextLayout::Table(rows))) if is_only || rows.is_convincing() => {
                if self.cursor.source.is_cut_short() {
                    return Err(DigitFileError::TableCutShort);
                }
                return Ok((bytes, TextContent::Table(rows)));
            }
            Ok(Some(TextLayout::Run(start, numbering))) if is_only || start.is_convincing() => {
                let number = started(&lines, &start, numbering);
                let line = &lines[start.index];
                let extent = likeness
                    .is_of_earlier_version()
                    .then(|| NumberExtent::run(&lines[..start.index], line, &number));
                return Ok((offset_of(line), TextContent::Number(number, extent)));
            }
            _ => {}
        }
        let content =
            next.map_or(TextContent::Nothing, |(line, opening)| self.opened(&lines, &line, opening));
        Ok((bytes, content))
    }

    /// Decides how the number goes on that opens in `line`.
    fn opened(&self, header: &[DigitLine<'_>], line: &DigitLine<'_>, opening: NumberOpening) -> TextContent {
        let NumberOpening { begins, at, lead, radix, .. } = opening;
        let label = &line.text[..begins];
        let has_label = line.characters_before > 0 || !trim_start(label, b"").is_empty();
        let below =
            self.cursor.lines().skip_while(|other| other.index <= line.index).filter(|it| !it.is_filler());
        let has_opening =
            |line: &DigitLine<'_>| opening::find(line, 0, self.sink.likeness, BareDigits::None).is_some();
        let below = below.take(LINES_MAX).take_while(|line| !has_opening(line));
        let lines: Vec<DigitLine<'_>> = [*line].into_iter().chain(below).collect();

        let digits = &line.text[at.min(line.text.len())..];
        let start = DigitStart::opened(
            at,
            matches!(lead, NumberLead::Point(_)),
            count_digits(&digits[..digits.len().min(TAIL_BYTES_MAX)]),
        );
        let numbering = if radix == Radix::Hexadecimal {
            let masked: Vec<Vec<u8>> = lines.iter().map(|line| as_decimals(line.text)).collect();
            let lines: Vec<_> =
                lines.iter().zip(&masked).map(|(line, text)| DigitLine { text, ..*line }).collect();
            layout::numbering(&lines, &start)
        } else {
            layout::numbering(&lines, &start)
        };
        let number = NumberAhead { begins, at, lead, radix, has_label, is_convincing: true, numbering };
        let extent = self
            .sink
            .likeness
            .is_of_earlier_version()
            .then(|| NumberExtent::opened(header, &lines, &number, start.line_digits));
        TextContent::Number(number, extent)
    }

    fn pass_over(&mut self, bytes: usize) {
        self.cursor.pass(bytes, |line, text| self.skips.note(SkipReason::Text, line.number, text));
    }

    fn read_table(&mut self, bytes: usize, rows: &SpotRows) -> Result<(), DigitFileError> {
        self.cursor.pass(bytes, |line, text| match rows.in_line(line.index) {
            Some((spot, _)) if spot.place > DECIMALS_MAX => {
                self.skips.note(SkipReason::Far, line.number, text);
            }
            Some((spot, bytes)) => {
                self.skips.read(line.number);
                self.skips.note(SkipReason::Beside, line.number, &text[bytes..]);
                self.spots.push(spot);
            }
            None => self.skips.note(SkipReason::Text, line.number, text),
        });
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
        self.sink.begin(number.lead.clone(), number.radix);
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
        if let Some(found) = found.as_mut().filter(|found| may_be_chance && found.kinship == Kinship::Claimed)
        {
            found.kinship = Kinship::Unknown;
        }
        match (found, error) {
            (Some(found), Some(error)) if found.kinship == Kinship::Claimed => return Err(error),
            (Some(found), error) => {
                if is_cut_short && found.form.end == DigitsEnd::Reached {
                    found.form.end = DigitsEnd::Missing;
                }
                found.is_in_sentence = is_in_sentence && found.form.lines == Some(LineSpan::of(first_line));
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
        let Self { cursor, sink, skips, .. } = self;
        match extent {
            Some(extent) => extent.read(number.at, cursor, sink, skips),
            None => run::read(number, cursor, sink, skips),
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
        let suffix = NumberSuffix::at(line.onward, self.sink.radix());
        let tail =
            NumberTail { text: &line.text[..line.text.len().min(TAIL_BYTES_MAX)], is_glued, has_label };
        let is_in_sentence = tail.is_in_sentence() && suffix.is_none();
        let goes_on = |next: DigitLine<'_>| {
            let mut digits = Vec::new();
            take_digits(next.text, &mut digits).is_empty() && digits.len() >= LINE_DIGITS_MIN && !opens(&next)
        };
        let is_last = tail.is_final()
            || !self.cursor.lines().skip(1).find(|next| !next.is_filler()).is_some_and(goes_on);
        let must_close = matches!(end, NumberEnd::InLine { .. });
        if must_close && !(opens(&line) || (suffix.is_some() || tail.closes()) && is_last) {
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
        selection::select(self.sink, self.spots, self.skips)
    }
}

/// What the text after a number says about it.
#[derive(Default)]
struct NumberClosing {
    suffix: NumberSuffix,
    is_in_sentence: bool,
}

/// Whether a start takes in the first digits of the constant, and no number that stands apart. `known` is the index of
/// their line and their byte in it.
fn starts_constant(
    lines: &[DigitLine<'_>],
    start: &DigitStart,
    known: (u64, usize),
    likeness: &Likeness,
) -> bool {
    let line = &lines[start.index];
    let (label, text) = line.onward.split_at(started(lines, start, None).begins);
    start.is_expected
        && start.is_convincing()
        && (line.index, label.len()) <= known
        && matches!(text, [b'0'..=b'9' | b'.', ..])
        && !first_digits::is_aside(TextGap(label), text, likeness)
}

/// Describes a run of decimals that has no opening.
fn started(lines: &[DigitLine<'_>], start: &DigitStart, numbering: Option<LineNumbering>) -> NumberAhead {
    let integer = start.integer_part.clone().unwrap_or_default();
    let text = &lines[start.index].text[..start.at];
    let (begins, lead) = if start.has_point {
        (text[..text.len() - 1].trim_ascii_end().len() - integer.len(), NumberLead::Point(integer))
    } else {
        (start.at, NumberLead::Integer(integer.len()))
    };
    let label = &text[..begins];
    NumberAhead {
        begins,
        at: start.at,
        lead,
        radix: Radix::Decimal,
        has_label: !trim_start(label, b"").is_empty(),
        is_convincing: start.has_point || start.is_expected,
        numbering,
    }
}
