//! Picks the tasks that verify a claim, and derives the verdict from their outcomes.
//!
//! The first tasks compute the head of each constant. Each number that is longer, or no plain decimals, adds a
//! comparison, and a table adds one task for all its spot checks. If the file's main number is its only long one,
//! the tasks of a window and then one conversion may replace its comparison. The conversion names the number's
//! pieces, and starts after the window is decided, so this job reveals neither the number nor the expected digits
//! before that.

use std::sync::Arc;

use wire::{
    digest::Digest,
    domain::Engine,
    limits::{CLAIM_WINDOWS_MAX, EARLIER_DECIMALS_MAX},
    load::WorkAmount,
    thousands::{counted, with_commas},
};

use super::{
    Claim, ClaimFault, ClaimFinding, ClaimManifest, ClaimMethod, ClaimProof, ClaimVerdict, ClaimedConstant,
    ClaimedNumber, CommonPrefix, Conversion, DigitsEnd, ENDING_DECIMALS, FOLLOWING_DECIMALS, FileComparison,
    HEAD_DECIMALS, LineSpan, NumberBasis, NumberVerdict, RadixComparison, SkipReason, SkippedLines,
    TaskConstant as _,
    assembler::{Judge, VerdictAssembler},
    comparer::{DigitComparer, Judgement},
    resemblance::resembling,
    spots::SpotTable,
    window::{self, FileWindows, WINDOW_DIGITS, WindowPair},
};
use crate::{
    kinds::{
        Outcome, Task,
        digits::OneTask,
        hex_digits::HexDigits,
        traits::{Assembler, TaskList},
    },
    value::{AnswerCounts, ValueWriter},
};

/// Without `search_from`, a conversion yields up to this many windows besides the last one. They serve the
/// first seven steps of a search, and still fit in the frame of a ballot.
const SPARSE_WINDOWS: u64 = 128;

/// The tasks of a claim, before any search.
#[derive(Debug)]
pub struct ClaimTasks {
    pub(super) claim: Claim,
    manifest: Arc<ClaimManifest>,
    /// The constant with which each number is compared.
    constants: Vec<ClaimedConstant>,
    /// See [`ClaimManifest::decimals_limit`].
    decimals_limit: u64,
    /// The index of the longest number that is compared with the job's constant.
    main: Option<usize>,
    table: Option<SpotTable>,
    /// The tasks before those of the window. No two are equal.
    first: Vec<Task>,
    window: Option<ClaimWindow>,
    pieces: Vec<Digest>,
}

/// The tasks that verify the main number through a window.
#[derive(Debug)]
struct ClaimWindow {
    digits: HexDigits,
    sums: Arc<dyn TaskList>,
    conversion: Conversion,
}

impl ClaimTasks {
    pub(super) fn new(claim: &Claim, manifest: Arc<ClaimManifest>) -> Result<Self, ClaimFault> {
        let lacks_wanted_digits = |number: &ClaimedNumber| {
            number.form.end == DigitsEnd::Unread && claim.decimals > Some(number.digits.packed.count)
        };
        if manifest.numbers.iter().any(lacks_wanted_digits) {
            return Err(ClaimFault::Manifest);
        }
        let decimals_limit = manifest.decimals_limit();
        let place_max = claim.decimals.unwrap_or(decimals_limit);
        let spots = manifest.spots.iter().filter(|spot| spot.place <= place_max).cloned().collect();
        let table = SpotTable::new(claim.constant.clone(), spots, decimals_limit);
        if table.is_none() && manifest.numbers.is_empty() {
            return Err(ClaimFault::NoSpotWithin(place_max));
        }
        let own = manifest.numbers.iter().enumerate().filter(|(_, number)| number.form.constant.is_none());
        let main = own.rev().max_by_key(|(_, number)| number.digits.packed.count).map(|(index, _)| index);
        let constant_of = |ClaimedNumber { form, .. }: &ClaimedNumber| {
            let constant = form.constant.as_ref().unwrap_or(&claim.constant);
            if form.scale == 0 { Some(constant.clone()) } else { constant.scaled(form.scale) }
        };
        let constants =
            manifest.numbers.iter().map(constant_of).collect::<Option<_>>().ok_or(ClaimFault::Manifest)?;
        let claim = claim.clone();
        let mut tasks = Self {
            claim,
            manifest,
            constants,
            decimals_limit,
            main,
            table,
            first: Vec::new(),
            window: None,
            pieces: Vec::new(),
        };
        tasks.window = tasks.window_tasks();
        let indices = 0..tasks.manifest.numbers.len();
        let heads = indices.clone().map(|index| tasks.head(index));
        let comparisons = indices.filter_map(|index| tasks.comparison(index));
        let excerpts = tasks.table.iter().map(SpotTable::task);
        let mut first = Vec::new();
        for task in heads.chain(comparisons).chain(excerpts) {
            if !first.contains(&task) {
                first.push(task);
            }
        }
        let conversion = tasks.window.as_ref().map(|window| Task::from(window.conversion.clone()));
        let pieces = first.iter().chain(&conversion).flat_map(Task::pieces).copied().collect();
        Ok(Self { first, pieces, ..tasks })
    }

    /// The description of the file.
    #[must_use]
    pub fn manifest(&self) -> &ClaimManifest {
        &self.manifest
    }

    /// Returns whether the claim asks for a window that its formula cannot reach, so that workers will fail to compute it.
    #[must_use]
    pub fn has_unreachable_window(&self) -> bool {
        self.window.as_ref().is_some_and(|window| !window.digits.is_within_reach())
    }

    /// The last decimal of the job's constant that is verified.
    pub(super) fn last_decimal(&self) -> Option<u64> {
        let own = self.manifest.numbers.iter().filter(|number| number.form.constant.is_none());
        let ends = own.map(|number| number.form.radix.decimals_for(self.checked(number)));
        let place_max = self.claim.decimals.unwrap_or(self.decimals_limit);
        ends.chain(self.manifest.spots.iter().map(|spot| spot.place).filter(|place| *place <= place_max))
            .max()
    }

    /// Plans another claim on the same file.
    pub(super) fn with_claim(&self, claim: &Claim) -> Option<Self> {
        Self::new(claim, Arc::clone(&self.manifest)).ok()
    }

    /// The number of decimals that the window verifies, or `None` if the claim uses no window.
    pub(super) fn window_decimals(&self) -> Option<u64> {
        self.window.as_ref().map(|window| window.conversion.decimals)
    }

    /// Returns `None` if the claim uses no window, or if the outcomes do not determine both sides of it.
    pub(super) fn window_pair(&self, outcomes: &[Option<Outcome>]) -> Option<WindowPair> {
        let window = self.window.as_ref()?;
        let outcomes = outcomes.get(self.first.len()..)?;
        WindowPair::new(window.computed(outcomes)?, window.converted(outcomes)?.1)
    }

    pub(super) fn main_verdict(&self, outcomes: &[Option<Outcome>]) -> Option<NumberVerdict> {
        Some(self.number_verdict(self.main?, outcomes))
    }

    /// The number of digits to check.
    fn checked(&self, number: &ClaimedNumber) -> u64 {
        let derivable = number.form.radix.derivable_digits(self.decimals_limit);
        let limit = if number.form.is_plain() { self.decimals_limit } else { derivable };
        self.claim.decimals.unwrap_or(u64::MAX).min(number.digits.packed.count).min(limit)
    }

    /// All numbers of one constant share this task.
    fn head(&self, index: usize) -> Task {
        let constant = &self.constants[index];
        let alike = self.manifest.numbers.iter().zip(&self.constants).filter(|(_, other)| *other == constant);
        let longest = alike.map(|(other, _)| self.checked(other)).max().unwrap_or(0);
        let decimals = longest.min(HEAD_DECIMALS) + FOLLOWING_DECIMALS;
        match constant {
            ClaimedConstant::Named(constant) => constant.first(decimals).into(),
            ClaimedConstant::Form(constant) => constant.first(decimals).into(),
        }
    }

    /// Returns `None` if the head or the window covers the number.
    fn comparison(&self, index: usize) -> Option<Task> {
        let number = &self.manifest.numbers[index];
        match self.constants[index].clone() {
            ClaimedConstant::Named(constant) => self.comparison_with(constant, number),
            ClaimedConstant::Form(constant) => self.comparison_with(constant, number),
        }
    }

    fn comparison_with<C>(&self, constant: C, number: &ClaimedNumber) -> Option<Task>
    where
        Task: From<FileComparison<C>> + From<RadixComparison<C>>,
    {
        let decimals = self.checked(number);
        let file = number.digits.packed.clone();
        if number.form.is_plain() {
            let is_needed = decimals > HEAD_DECIMALS && self.window.is_none();
            return is_needed.then(|| FileComparison { constant, file, decimals }.into());
        }
        let factor = 1 + u32::from(number.form.is_doubled);
        Some(RadixComparison { constant, factor, radix: number.form.radix, file, digits: decimals }.into())
    }

    /// A search shortens the claim, so a window serves only where that cuts off nothing else in the file.
    fn window_tasks(&self) -> Option<ClaimWindow> {
        let numbers = &self.manifest.numbers;
        let number = &numbers[self.main?];
        let decimals = self.checked(number);
        let is_alone = self.table.is_none()
            && numbers.iter().filter(|other| self.checked(other) > HEAD_DECIMALS).count() == 1;
        let is_suited = decimals > HEAD_DECIMALS && number.form.is_plain() && number.form.radius.is_none();
        if !is_alone || !is_suited || self.claim.method == ClaimMethod::Computation {
            return None;
        }
        let search_from = self.claim.search_from;
        let after = window::position(decimals);
        let from = window::position(search_from.unwrap_or(HEAD_DECIMALS));
        let count = if search_from.is_some() { CLAIM_WINDOWS_MAX - 1 } else { SPARSE_WINDOWS };
        let span = after.saturating_sub(from);
        let stride = span.div_ceil(count).max(WINDOW_DIGITS.into());
        let file = number.digits.packed.clone();
        let conversion = Conversion { file, decimals, after, stride, windows: span / stride + 1 };
        let digits = HexDigits::of(self.claim.constant.hexadecimal()?, after, WINDOW_DIGITS);
        // Within their limit, earlier releases planned a window wherever it lay.
        let is_planned = decimals <= EARLIER_DECIMALS_MAX || digits.is_within_reach();
        is_planned.then(|| ClaimWindow { digits, sums: digits.tasks(), conversion })
    }

    /// Returns the window's tasks and the index among them, if task `index` belongs to the window.
    fn in_window(&self, index: u64) -> Option<(&dyn TaskList, u64)> {
        let sums = &*self.window.as_ref()?.sums;
        Some((sums, index.checked_sub(self.first.len() as u64).filter(|index| *index < sums.count())?))
    }

    fn outcome_of<'o>(&self, task: &Task, outcomes: &'o [Option<Outcome>]) -> Option<&'o Outcome> {
        outcomes.get(self.first.iter().position(|other| other == task)?)?.as_ref()
    }

    fn digits_of<'o>(&self, task: &Task, outcomes: &'o [Option<Outcome>]) -> Option<&'o str> {
        if let Outcome::Digits(digits) = self.outcome_of(task, outcomes)? { Some(digits) } else { None }
    }

    /// `outcomes` has an entry for each task. `found` is what a search has found out about the main number.
    pub(super) fn verdict_with(
        &self,
        outcomes: &[Option<Outcome>],
        found: Option<&NumberVerdict>,
    ) -> ClaimVerdict {
        let numbers = (0..self.manifest.numbers.len()).map(|index| {
            let verdict = self.number_verdict(index, outcomes);
            match found {
                _ if verdict.basis == NumberBasis::Resemblance => verdict.without_blame(),
                Some(found) if self.main == Some(index) => verdict.located_by(found),
                _ => verdict,
            }
        });
        let table = self.table.iter().map(|table| table.verdict(self.digits_of(&table.task(), outcomes)));
        let parts: Vec<NumberVerdict> = numbers.chain(table).collect();
        let place_max = self.claim.decimals.unwrap_or(self.decimals_limit);
        let mut account = self.manifest.account.clone();
        if let Some(account) = &mut account {
            let far =
                self.manifest.spots.iter().filter(|spot| spot.place > place_max).filter_map(|spot| spot.line);
            account
                .skipped
                .extend(far.map(|line| SkippedLines { reason: SkipReason::Far, lines: LineSpan::of(line) }));
        }
        // A table leads unless the main number has more digits.
        let is_longer =
            |main: &usize| self.table.as_ref().is_none_or(|table| table.decimals() < parts[*main].decimals);
        let main = self.main.filter(is_longer).unwrap_or(parts.len() - 1);
        ClaimVerdict::new(&self.claim, parts, main, account, place_max)
    }

    fn number_verdict(&self, index: usize, outcomes: &[Option<Outcome>]) -> NumberVerdict {
        let number = &self.manifest.numbers[index];
        let ClaimedNumber { form, digits } = number;
        let in_file = number.digits_in_file();
        let checked = self.checked(number);
        let wanted = self.claim.decimals.filter(|_| self.main == Some(index));
        let constant = self.constants[index].clone();
        let mut unchecked_traits = Vec::new();
        if form.radius.is_some() && form.basis != NumberBasis::Double {
            unchecked_traits.push("whether the stated precision could be tighter");
        }
        if form.integer_part.is_none() && constant.named().is_none() {
            unchecked_traits.push("the sign and the integer part, which the file lacks");
        }
        let mut verdict = NumberVerdict {
            lines: form.lines,
            radix: form.radix,
            is_doubled: form.is_doubled,
            basis: form.basis,
            unchecked_traits,
            in_file,
            is_cut_short: wanted
                .map_or(form.end == DigitsEnd::Missing, |wanted| wanted > digits.packed.count),
            ..NumberVerdict::undecided(constant, checked)
        };
        let is_strict = self.claim.is_strict || self.manifest.is_version_1();
        let wants_more = self.claim.decimals.is_none_or(|wanted| wanted > checked);
        let passed = if wants_more { &form.doubts.passed[..] } else { &[] };
        let comparer = DigitComparer { form, checked, in_file, is_strict, passed };
        let of_rest = match (self.comparison(index), &self.window) {
            (Some(task), _) => match self.outcome_of(&task, outcomes) {
                Some(Outcome::Compared(CommonPrefix { decimals, claimed, computed })) => {
                    comparer.compare(*decimals, claimed, computed)
                }
                _ => None,
            },
            (None, Some(window)) if checked > HEAD_DECIMALS => {
                window.compare(outcomes.get(self.first.len()..).unwrap_or_default(), comparer, &mut verdict)
            }
            (None, _) => Some(ClaimFinding::Right.into()),
        };
        let computed = self.digits_of(&self.head(index), outcomes);
        let of_head = computed.and_then(|computed| comparer.compare_head(&digits.head, computed));
        if form.is_plain() && of_head.as_ref().is_some_and(|head| head.finding != ClaimFinding::Right) {
            let other = resembling(form.integer_part.as_deref(), &digits.head);
            verdict.resembles =
                other.filter(|it| Some(*it) != verdict.constant.named()).map(|it| it.to_string());
        }
        if let Some(Judgement { finding, ending, ends_at }) =
            of_head.and_then(|head| if head.is_exact() { of_rest } else { Some(head) })
        {
            verdict.finding = finding;
            verdict.ending = ending;
            if let Some(seam) = ends_at {
                verdict.end_at(seam);
                verdict.is_cut_short |= wanted.is_some_and(|wanted| wanted > seam.place);
            }
        }
        verdict
    }
}

impl Judge for &ClaimTasks {
    fn verdict(&self, outcomes: &[Option<Outcome>]) -> ClaimVerdict {
        self.verdict_with(outcomes, None)
    }
}

/// The `outcomes` of these methods are those of the sums and of the conversion.
impl ClaimWindow {
    fn computed(&self, outcomes: &[Option<Outcome>]) -> Option<u128> {
        window_of(&*self.sums, outcomes.split_last()?.1)
    }

    /// Returns the file's ending and its windows.
    fn converted<'o>(&self, outcomes: &'o [Option<Outcome>]) -> Option<(&'o str, FileWindows)> {
        let Some(Outcome::Converted(converted)) = outcomes.last()? else { return None };
        let windows = converted.windows.as_chunks().0.iter().copied().map(u128::from_be_bytes).collect();
        let Conversion { after, stride, .. } = self.conversion;
        Some((&converted.ending, FileWindows { after, stride, windows }))
    }

    /// Compares the computed window with the converted one, and records both in `verdict`.
    fn compare(
        &self,
        outcomes: &[Option<Outcome>],
        comparer: DigitComparer<'_>,
        verdict: &mut NumberVerdict,
    ) -> Option<Judgement> {
        let computed = self.computed(outcomes);
        let converted = self.converted(outcomes);
        let in_file = converted.as_ref().and_then(|(_, file)| file.windows.first().copied());
        let text = |window: Option<u128>| window.map(|window| format!("{window:032X}"));
        let HexDigits { formula, after, .. } = self.digits;
        verdict.proof =
            ClaimProof::Window { formula, after, computed: text(computed), converted: text(in_file) };
        let (ending, _) = converted?;
        let corrected = window::small_difference(computed?, in_file?).and_then(|difference| {
            window::corrected_ending(ending.get(..ENDING_DECIMALS)?, comparer.checked, difference)
        });
        let Some(corrected) = corrected else { return Some(ClaimFinding::WrongAfterHead.into()) };
        comparer.compare(comparer.checked - ENDING_DECIMALS as u64, ending, &corrected)
    }
}

/// Adds up the partial sums of a window. Returns `None` if they do not determine it.
pub(super) fn window_of(tasks: &dyn TaskList, sums: &[Option<Outcome>]) -> Option<u128> {
    let mut assembler = tasks.assembler();
    let mut text = Vec::new();
    let mut value = ValueWriter { out: &mut text, counts: &mut AnswerCounts::default() };
    sums.iter().try_for_each(|sum| assembler.push(sum.as_ref(), &mut value)).ok()?;
    u128::from_str_radix(str::from_utf8(&text).ok()?, 16).ok()
}

impl TaskList for ClaimTasks {
    fn count(&self) -> u64 {
        self.first.len() as u64 + self.window.as_ref().map_or(0, |window| window.sums.count() + 1)
    }

    fn task(&self, index: u64) -> Option<Task> {
        match (self.in_window(index), &self.window) {
            (Some((tasks, index)), _) => tasks.task(index),
            (None, Some(window)) if index == self.count() - 1 => Some(window.conversion.clone().into()),
            (None, _) => self.first.get(usize::try_from(index).ok()?).cloned(),
        }
    }

    fn prerequisites(&self, index: u64) -> u64 {
        if self.window.is_some() && index + 1 == self.count() { index } else { 0 }
    }

    fn pieces(&self) -> &[Digest] {
        &self.pieces
    }

    fn description(&self) -> Option<String> {
        Some(format!("the verification of a file, in {}", counted(self.count(), "task")))
    }

    fn summary(&self, index: u64) -> Option<String> {
        if let Some((tasks, index)) = self.in_window(index) {
            return tasks.summary(index);
        }
        Some(match self.task(index)? {
            Task::Digits(head) => OneTask(head).summary(0)?,
            Task::ClosedForm(head) => OneTask(head).summary(0)?,
            Task::Conversion(Conversion { decimals, .. }) => {
                format!("the conversion of the file's {} decimals to binary", with_commas(decimals))
            }
            Task::Comparison(task) => task.summary(),
            Task::FormComparison(task) => task.summary(),
            Task::RadixComparison(task) => task.summary(),
            Task::FormRadixComparison(task) => task.summary(),
            _ => {
                let decimals = with_commas(self.table.as_ref()?.decimals());
                format!("the {decimals} decimals of {} that the table lists", self.claim.constant)
            }
        })
    }

    fn amount(&self, index: u64) -> Option<WorkAmount> {
        if let Some((tasks, index)) = self.in_window(index) {
            return tasks.amount(index);
        }
        match self.task(index)? {
            Task::Digits(head) => OneTask(head).amount(0),
            Task::ClosedForm(head) => OneTask(head).amount(0),
            Task::Conversion(Conversion { decimals, .. })
            | Task::Comparison(FileComparison { decimals, .. })
            | Task::FormComparison(FileComparison { decimals, .. }) => {
                Some(WorkAmount { count: decimals, unit: "decimals" })
            }
            _ => None,
        }
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        if let Some((tasks, index)) = self.in_window(index) {
            return tasks.difference(index, accepted, other);
        }
        match (self.task(index)?, other) {
            (Task::Digits(head), _) => OneTask(head).difference(0, accepted, other),
            (Task::ClosedForm(head), _) => OneTask(head).difference(0, accepted, other),
            (Task::Conversion(_), Outcome::Converted(_))
            | (
                Task::Comparison(_)
                | Task::RadixComparison(_)
                | Task::FormComparison(_)
                | Task::FormRadixComparison(_),
                Outcome::Compared(_),
            )
            | (Task::Excerpts(_) | Task::FormExcerpts(_), Outcome::Digits(_)) => self.summary(index),
            _ => None,
        }
    }

    fn has_kernel(&self) -> bool {
        self.window.is_some() || self.first.iter().any(|task| task.engines().contains(&Engine::Gpu))
    }

    fn kernel_obstacle(&self) -> Option<String> {
        (!self.has_kernel()).then(|| crate::kinds::decimals::TOO_FEW_FOR_A_GPU.to_owned())
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(VerdictAssembler::new(self, self.count()))
    }
}
