//! Implements the batch of long integers on a card.
//!
//! The caller gives the width of every result in words, and the result is taken modulo that width. An operation fails
//! with [`CardError::NoRoom`] if the card's memory or its transforms are too short, and reading with
//! [`CardError::Stopped`].
#![expect(clippy::missing_errors_doc, reason = "all methods fail alike, as stated above")]

use std::{ops::Range, sync::Arc};

use rug::{Integer, integer::Order, ops::NotAssign};

use super::{
    operation::{
        AddendShape, CardError, CardOperation, CardProgress, CardSpan, ProductSum, RESULTS_MAX,
        SUMMARY_WORDS, ShapedSum, SpanMapping, SummaryPlan,
    },
    product_work,
    workspace::{CardAllocation, CardWorkspace},
};

/// The width that holds every number whose magnitude is below `2^bits`, with its sign.
pub fn words_for_bits(bits: u64) -> u64 {
    bits / 32 + 1
}

/// Signed numbers of one width on a card. Clones and parts share their memory.
#[derive(Debug, Clone)]
pub struct LongBatch {
    allocation: Arc<CardAllocation>,
    /// Keeps the word at `span.padding`.
    padding: Option<Arc<CardAllocation>>,
    span: CardSpan,
}

/// A batch as a part of a sum. It is first cut, then shifted, then negated.
#[derive(Debug, Clone, Copy)]
pub struct BatchAddend<'b> {
    batch: &'b LongBatch,
    shape: AddendShape,
}

impl BatchAddend<'_> {
    /// Takes the numbers modulo `2^bits`.
    #[must_use]
    pub fn below(mut self, bits: u64) -> Self {
        self.shape.cut = Some(bits);
        self
    }

    #[must_use]
    pub fn negated_if(mut self, is_negated: bool) -> Self {
        self.shape.is_negated = is_negated;
        self
    }
}

/// One result of [`LongBatch::sums_of_products`].
#[derive(Debug, Clone, Copy)]
pub struct SumOfProducts<'b> {
    /// One or two. The first factor has the count of the result.
    pub pairs: &'b [[&'b LongBatch; 2]],
    pub words: u64,
}

/// Converts a count or a position within a batch.
fn narrow(value: u64) -> u32 {
    u32::try_from(value).expect("a batch lies within the card's memory")
}

impl LongBatch {
    /// Allocates numbers that are still to be written.
    pub fn unwritten(workspace: &CardWorkspace, count: u64, words: u64) -> Result<Self, CardError> {
        assert!(count > 0 && words > 0);
        let stride = words.next_multiple_of(4);
        let allocation = workspace.allocate(stride.saturating_mul(count))?;
        let address = allocation.address;
        let span = CardSpan {
            address,
            stride: narrow(stride),
            words: narrow(words),
            count: narrow(count),
            padding: address,
        };
        Ok(Self { allocation: Arc::new(allocation), padding: None, span })
    }

    /// Copies numbers to the card, at the width of the longest.
    pub fn of(workspace: &CardWorkspace, numbers: &[&Integer]) -> Result<Self, CardError> {
        let bits = numbers.iter().map(|number| number.significant_digits::<bool>()).max().unwrap_or(0);
        let write = |index: usize, words: &mut [u32]| encode(numbers[index], words);
        Self::written(workspace, numbers.len() as u64, words_for_bits(bits as u64), write)
    }

    /// Copies numbers to the card. `write` gets the index of each, and zeros for its words up to a multiple of four.
    pub fn written(
        workspace: &CardWorkspace,
        count: u64,
        words: u64,
        mut write: impl FnMut(usize, &mut [u32]),
    ) -> Result<Self, CardError> {
        let batch = Self::unwritten(workspace, count, words)?;
        let stride = batch.span.stride as usize;
        let mut words = vec![0; stride * batch.span.count as usize];
        for (index, words) in words.chunks_mut(stride).enumerate() {
            write(index, words);
        }
        workspace.push(CardOperation::Write { address: batch.span.address, words }, 0);
        Ok(batch)
    }

    pub fn workspace(&self) -> &CardWorkspace {
        &self.allocation.workspace
    }

    pub fn count(&self) -> u64 {
        self.span.count.into()
    }

    pub fn words(&self) -> u64 {
        self.span.words.into()
    }

    fn with_span(&self, span: CardSpan) -> Self {
        Self { span, ..self.clone() }
    }

    /// A part of each number. Its top bit becomes the sign.
    #[must_use]
    pub fn word_range(&self, range: Range<u64>) -> Self {
        assert!(range.start < range.end && range.end <= self.words());
        let address = self.span.address + narrow(range.start);
        self.with_span(CardSpan { address, words: narrow(range.end - range.start), ..self.span })
    }

    /// Every `step`-th number of a range.
    #[must_use]
    pub fn numbers(&self, range: Range<u64>, step: u32) -> Self {
        assert!(range.start < range.end && range.end <= self.count());
        self.with_span(CardSpan {
            address: self.span.address + narrow(range.start) * self.span.stride,
            stride: self.span.stride * step,
            count: narrow(range.end - range.start).div_ceil(step),
            ..self.span
        })
    }

    /// As an operand, continues the batch with copies of a number of one word.
    #[must_use]
    pub fn padded_with(mut self, word: &Self) -> Self {
        assert_eq!(word.words(), 1);
        self.span.padding = word.span.address;
        self.padding = Some(Arc::clone(&word.allocation));
        self
    }

    /// As a second factor, repeats the first number without end. It is transformed only once.
    #[must_use]
    pub fn repeated(&self) -> Self {
        self.with_span(CardSpan { stride: 0, count: u32::MAX, ..self.span })
    }

    /// The numbers times `2^shift`, rounded down, for a sum.
    pub fn shifted(&self, shift: i64) -> BatchAddend<'_> {
        BatchAddend { batch: self, shape: AddendShape { shift, ..AddendShape::default() } }
    }

    /// Adds one or two addends. The first has the count of the result.
    pub fn sum(addends: &[BatchAddend<'_>], words: u64) -> Result<Self, CardError> {
        let first = addends[0].batch;
        let result = Self::unwritten(first.workspace(), first.count(), words)?;
        Self::write_sums(&[(&result, addends)]);
        Ok(result)
    }

    /// Overwrites whole numbers of up to three batches, each with a sum of other batches.
    pub fn write_sums(sums: &[(&Self, &[BatchAddend<'_>])]) {
        let shaped = sums.iter().map(|(result, addends)| {
            assert!((1..=2).contains(&addends.len()));
            let addends = addends.iter().map(|addend| (addend.batch.span, addend.shape)).collect();
            ShapedSum { addends, result: result.span }
        });
        sums[0].0.workspace().push(CardOperation::Sums(shaped.collect()), 0);
    }

    /// Returns the quotients by `2^cut`, with `high_words` words, and the remainders.
    pub fn split(&self, cut: u64, high_words: u64) -> Result<[Self; 2], CardError> {
        let high = Self::unwritten(self.workspace(), self.count(), high_words)?;
        let low = Self::unwritten(self.workspace(), self.count(), words_for_bits(cut))?;
        Self::write_sums(&[
            (&high, &[self.shifted(-cut.cast_signed())]),
            (&low, &[self.shifted(0).below(cut)]),
        ]);
        Ok([high, low])
    }

    pub fn product(&self, other: &Self, words: u64) -> Result<Self, CardError> {
        let [product] = Self::sums_of_products([SumOfProducts { pairs: &[[self, other]], words }])?;
        Ok(product)
    }

    /// Computes up to three results from up to six factors. A factor of two adjacent products is transformed once.
    pub fn sums_of_products<const COUNT: usize>(
        wanted: [SumOfProducts<'_>; COUNT],
    ) -> Result<[Self; COUNT], CardError> {
        let [first, _] = wanted[0].pairs[0];
        let workspace = first.workspace();
        let widest = wanted.iter().map(|sum| sum.words).max().unwrap_or(0);
        let mut factors: Vec<CardSpan> = Vec::new();
        let mut sums = Vec::new();
        let mut results = Vec::new();
        let mut work = 0;
        for sum in wanted {
            let mut pairs = Vec::new();
            for pair in sum.pairs {
                // Words above the widest result cannot reach it.
                let spans =
                    pair.map(|factor| CardSpan { words: narrow(factor.words().min(widest)), ..factor.span });
                let words = u64::from(spans[0].words) + u64::from(spans[1].words);
                if words > u64::from(workspace.room().product_words) {
                    return Err(CardError::NoRoom);
                }
                work += first.count() * product_work(32 * words);
                pairs.push(spans.map(|span| index_in(&mut factors, span)));
            }
            let result = Self::unwritten(workspace, first.count(), sum.words)?;
            sums.push(ProductSum { result: result.span, pairs });
            results.push(result);
        }
        workspace.push(CardOperation::Products { factors, sums }, work);
        Ok(std::array::from_fn(|index| results[index].clone()))
    }

    /// Overwrites number j of each result with the value at j of its polynomial. See [`CardOperation::Polynomials`].
    pub fn write_values(results: &[Self; RESULTS_MAX], polynomials: &[Self]) {
        let work = results.iter().map(|result| result.count() * product_work(32 * result.words())).sum();
        results[0].workspace().push(CardOperation::Polynomials(mappings(polynomials, results)), work);
    }

    /// See [`CardOperation::Decimals`].
    pub fn into_decimals(self, words: u64) -> Result<Self, CardError> {
        let result = Self::unwritten(self.workspace(), self.count(), words)?;
        let operation = CardOperation::Decimals { fractions: self.span, result: result.span };
        self.workspace().push(operation, self.count() * product_work(32 * words));
        Ok(result)
    }

    /// See [`CardOperation::Summaries`].
    pub fn stretch_summaries(numbers: &[Self], plan: SummaryPlan) -> Result<Vec<Self>, CardError> {
        let workspace = numbers[0].workspace();
        let allocate = |number: &Self| {
            Self::unwritten(
                workspace,
                number.words().div_ceil(plan.stretch_words.into()),
                SUMMARY_WORDS.into(),
            )
        };
        let results = numbers.iter().map(allocate).collect::<Result<Vec<_>, _>>()?;
        for together in mappings(numbers, &results).chunks(RESULTS_MAX) {
            workspace.push(CardOperation::Summaries { numbers: together.to_vec(), plan }, 0);
        }
        Ok(results)
    }

    /// Runs the queue, and returns the words of each batch, number after number.
    pub fn read_words(batches: &[Self], progress: CardProgress<'_>) -> Result<Vec<Vec<u32>>, CardError> {
        let range = |Self { span, .. }: &Self| {
            span.address..span.address + (span.count - 1) * span.stride + span.words
        };
        let reads: Vec<_> = batches.iter().map(range).collect();
        let mut all = batches[0].workspace().run(&reads, progress)?;
        for (read, Self { span, .. }) in all.iter_mut().zip(batches) {
            let words = span.words as usize;
            for number in 1..span.count as usize {
                let start = number * span.stride as usize;
                read.copy_within(start..start + words, number * words);
            }
            read.truncate(span.count as usize * words);
        }
        Ok(all)
    }

    /// Runs the queue, and returns the numbers.
    pub fn read(&self, progress: CardProgress<'_>) -> Result<Vec<Integer>, CardError> {
        let words = Self::read_words(std::slice::from_ref(self), progress)?;
        Ok(words[0].chunks(self.span.words as usize).map(decode).collect())
    }
}

fn mappings(operands: &[LongBatch], results: &[LongBatch]) -> Vec<SpanMapping> {
    let pairs = operands.iter().zip(results);
    pairs.map(|(operand, result)| SpanMapping { operand: operand.span, result: result.span }).collect()
}

/// Returns the index of `span`, which is appended if it is new.
fn index_in(spans: &mut Vec<CardSpan>, span: CardSpan) -> usize {
    spans.iter().position(|known| *known == span).unwrap_or_else(|| {
        spans.push(span);
        spans.len() - 1
    })
}

/// Writes a number over an even count of zeros.
#[expect(clippy::cast_possible_truncation, reason = "a limb is cut into its halves")]
fn encode(number: &Integer, words: &mut [u32]) {
    for (pair, limb) in words.as_chunks_mut().0.iter_mut().zip(number.as_limbs()) {
        *pair = [*limb as u32, (limb >> 32) as u32];
    }
    if *number < 0 {
        let lowest = words.iter().position(|word| *word != 0).unwrap_or(0);
        words[lowest] -= 1;
        words[lowest..].iter_mut().for_each(|word| *word = !*word);
    }
}

fn decode(words: &[u32]) -> Integer {
    let is_negative = words.last().is_some_and(|top| top >> 31 == 1);
    let sign = if is_negative { u32::MAX } else { 0 };
    let (pairs, odd) = words.as_chunks();
    let limbs = pairs.iter().map(|[low, high]| u64::from(low ^ sign) | (u64::from(high ^ sign) << 32));
    let limbs: Vec<u64> = limbs.chain(odd.iter().map(|top| u64::from(top ^ sign))).collect();
    let mut number = Integer::from_digits(&limbs, Order::Lsf);
    if is_negative {
        number.not_assign();
    }
    number
}
