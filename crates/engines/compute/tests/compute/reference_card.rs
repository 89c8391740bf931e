//! Implements a card's operations with rug, and makes them fail on request.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
};

use compute::card::{AddendShape, CardError, CardOperation, CardProgress, CardRoom, CardSpan, LongCard};
use rug::{Integer, integer::Order};

/// What happens at the operation with some index, counted from 0.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CardMishap {
    /// One word of its result is wrong. The seed chooses the word and the error.
    WrongWord {
        seed: u64,
    },
    Skipped,
    /// The lowest word of every result from this one on is wrong.
    Broken,
    Lost,
}

#[derive(Debug, Default)]
pub(crate) struct CardTally {
    pub(crate) operations: AtomicU64,
    pub(crate) is_rejected: AtomicBool,
}

#[derive(Debug, Default)]
pub(crate) struct ReferenceCard {
    /// Without it, the card has room for everything.
    pub(crate) room: Option<CardRoom>,
    pub(crate) mishap: Option<(u64, CardMishap)>,
    pub(crate) tally: Arc<CardTally>,
    pub(crate) memory: Vec<u32>,
}

fn place(span: CardSpan, index: u32) -> Range<usize> {
    if index >= span.count {
        return span.padding as usize..span.padding as usize + 1;
    }
    let start = (span.address + index * span.stride) as usize;
    start..start + span.words as usize
}

fn unsigned(words: &[u32]) -> Integer {
    Integer::from_digits(words, Order::Lsf)
}

impl ReferenceCard {
    fn get(&self, span: CardSpan, index: u32) -> Integer {
        let words = &self.memory[place(span, index)];
        unsigned(words).keep_signed_bits(32 * u32::try_from(words.len()).unwrap())
    }

    fn fill(&mut self, span: CardSpan, number: impl Fn(&Self, u32) -> Integer) -> CardSpan {
        for index in 0..span.count {
            let number = number(self, index).keep_bits(32 * span.words);
            number.write_digits(&mut self.memory[place(span, index)], Order::Lsf);
        }
        span
    }

    /// Returns the last result.
    fn apply(&mut self, operation: &CardOperation) -> CardSpan {
        match operation {
            CardOperation::Write { address, words } => {
                let length = u32::try_from(words.len()).unwrap();
                let span =
                    CardSpan { address: *address, stride: length, words: length, count: 1, padding: 0 };
                self.fill(span, |_, _| unsigned(words))
            }
            CardOperation::Products { factors, sums } => {
                for sum in sums {
                    self.fill(sum.result, |card, index| {
                        sum.pairs
                            .iter()
                            .map(|[a, b]| card.get(factors[*a], index) * card.get(factors[*b], index))
                            .sum()
                    });
                }
                sums[sums.len() - 1].result
            }
            CardOperation::Sum { addends, result } => self.fill(*result, |card, index| {
                addends.iter().map(|(span, shape)| shaped(card.get(*span, index), *shape)).sum()
            }),
            CardOperation::Polynomial { coefficients, result } => self.fill(*result, |card, j| {
                (0..coefficients.count)
                    .rev()
                    .fold(Integer::new(), |value, degree| value * j + card.get(*coefficients, degree))
            }),
            CardOperation::Decimals { fractions, result } => self.fill(*result, |card, index| {
                let point = 32 * fractions.words;
                let mut fraction = card.get(*fractions, index);
                let group = |_| {
                    fraction.keep_bits_mut(point);
                    fraction *= 1_000_000_000;
                    Integer::from(&fraction >> point).to_u32().unwrap()
                };
                unsigned(&(0..result.words).map(group).collect::<Vec<_>>())
            }),
            CardOperation::Summary { number, plan, result } => self.fill(*result, |card, index| {
                let number = card.get(*number, 0);
                let sign = if number < 0 { -1_i32 } else { 0 };
                let stretch =
                    ((number ^ sign) >> (32 * plan.stretch_words * index)).keep_bits(32 * plan.stretch_words);
                let mut words: Vec<u32> = stretch.to_digits(Order::Lsf);
                let head =
                    [sign.cast_unsigned(), u32::try_from(words.len()).unwrap(), words.pop().unwrap_or(0)];
                unsigned(&head) + ((unsigned(&words) % plan.modulus) << 96)
            }),
        }
    }
}

fn shaped(mut number: Integer, shape: AddendShape) -> Integer {
    if let Some(cut) = shape.cut {
        number.keep_bits_mut(cut.try_into().unwrap());
    }
    number <<= i32::try_from(shape.shift).unwrap();
    if shape.is_negated { -number } else { number }
}

impl LongCard for ReferenceCard {
    fn reserve(&mut self, product_words: u64) -> CardRoom {
        let product_words = u32::try_from(product_words).unwrap().next_power_of_two();
        let room = self.room.unwrap_or(CardRoom { memory_words: 12 * product_words + 8192, product_words });
        self.memory = vec![0xa5c3_5a3c; room.memory_words as usize];
        room
    }

    fn run(
        &mut self,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, CardError> {
        for (done, operation) in (0..).zip(operations) {
            if !progress(1000 * done / operations.len() as u64) {
                return Err(CardError::Stopped);
            }
            let index = self.tally.operations.fetch_add(1, Relaxed);
            match self.mishap {
                Some((at, CardMishap::Lost)) if index >= at => return Err(CardError::Stopped),
                Some((at, CardMishap::Skipped)) if index == at => {}
                Some((at, CardMishap::Broken)) if index >= at => {
                    let result = self.apply(operation);
                    self.memory[result.address as usize] ^= 1;
                }
                Some((at, CardMishap::WrongWord { seed })) if index == at => {
                    let result = self.apply(operation);
                    let random = compute::product::sample(3, seed << 8);
                    let below =
                        |index: usize, bound: u32| u32::try_from(random[index] % u64::from(bound)).unwrap();
                    let number = &mut self.memory[place(result, below(0, result.count))];
                    number[below(1, result.words) as usize] ^= 1 << below(2, 32);
                }
                _ => {
                    self.apply(operation);
                }
            }
        }
        Ok(reads.iter().map(|range| self.memory[range.start as usize..range.end as usize].to_vec()).collect())
    }

    fn reject(&mut self) {
        self.tally.is_rejected.store(true, Relaxed);
    }
}
