//! Sends single products of the CPU's numbers to the computation's card, and checks each result modulo a prime before it
//! is used. This serves numbers that do not [live on the card](crate::card).

use rug::Integer;

use super::limbs::view;
use crate::{
    card::{CardError, LongBatch, SumOfProducts},
    control::Control,
    residues::{WordReducer, random_primes},
};

/// Returns whether the card would take a product of factors with so many limbs.
pub(super) fn is_wanted(control: &Control, words: usize, others: usize) -> bool {
    words.min(others) >= control.thresholds().offload_words
        && control.card().is_some_and(|card| !card.workspace.refuses(card_words(words + others)))
}

/// The card's words for two factors with so many limbs, and their signs.
fn card_words(limbs: usize) -> u64 {
    2 * limbs as u64 + 2
}

/// Multiplies `common` by each factor, or by itself for `None`. Returns `None` if that is left to the CPU.
pub(super) fn products<const COUNT: usize>(
    control: &Control,
    common: &[u64],
    factors: [Option<&[u64]>; COUNT],
) -> Option<[Integer; COUNT]> {
    let card = control.card()?;
    let others = factors.map(|factor| factor.unwrap_or(common));
    if !others.iter().all(|other| is_wanted(control, common.len(), other.len())) || card.workspace.is_busy() {
        return None;
    }
    let words = card_words(common.len() + others.iter().map(|other| other.len()).max()?);
    if u64::from(card.workspace.reserve(words).product_words) < words {
        return None;
    }
    let reducer = WordReducer::new(random_primes(&card.seed, 1)[0]);
    let form = |limbs: &[u64]| reducer.form_in_chunks(limbs, control.thresholds().chunk_words);
    control.on_card(|workspace| {
        let upload = |limbs| LongBatch::of(workspace, &[&view(limbs)]);
        let shared = upload(common)?;
        let own = factors.iter().map(|factor| factor.map_or_else(|| Ok(shared.clone()), upload));
        let own = own.collect::<Result<Vec<_>, _>>()?;
        let pairs: [_; COUNT] = std::array::from_fn(|index| [[&shared, &own[index]]]);
        let wanted = pairs
            .each_ref()
            .map(|pairs| SumOfProducts { pairs, words: shared.words() + pairs[0][1].words() });
        let mut products = [const { Integer::new() }; COUNT];
        for ((product, batch), other) in
            products.iter_mut().zip(LongBatch::sums_of_products(wanted)?).zip(others)
        {
            *product = batch.read(&|_| control.check().is_ok())?.remove(0);
            if *product < 0
                || form(product.as_limbs()) != reducer.modulus().product(form(common), form(other))
            {
                return Err(CardError::Wrong);
            }
        }
        Ok(products)
    })
}
