//! Sends single products of the CPU's numbers to the computation's card, and checks each result modulo a prime before it
//! is used. This serves numbers that do not [live on the card](crate::card).

mod cutting;

use rug::Integer;

use self::cutting::ProductCuts;
use super::limbs::view;
use crate::{
    card::{CardError, CardProgress, CardWorkspace, LongBatch, SumOfProducts},
    control::Control,
    residues::{WordReducer, random_primes},
};

/// Returns whether the card would take a product of factors with so many limbs.
pub(super) fn is_wanted(control: &Control, words: usize, others: usize) -> bool {
    let words_min = control.thresholds().offload_words;
    let Some(card) = control.card().filter(|_| words.min(others) >= words_min) else { return false };
    let workspace = &card.workspace;
    !workspace.refuses(card_words(words + others))
        || (!workspace.has_stopped()
            && ProductCuts::new(workspace.room(), words.min(others), words_min).is_some())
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
    let seed = &control.card()?.seed;
    accepted_products(control, common, factors, &|products| {
        let reducer = WordReducer::new(random_primes(seed, 1)[0]);
        let form = |limbs: &[u64]| reducer.form_in_chunks(limbs, control.thresholds().chunk_words);
        let common_form = form(common);
        products.iter().zip(factors).all(|(product, other)| {
            form(product.as_limbs())
                == reducer.modulus().product(common_form, other.map_or(common_form, form))
        })
    })
}

/// Like [`products`], where `are_right` checks the results, which are not negative.
pub(super) fn accepted_products<const COUNT: usize>(
    control: &Control,
    common: &[u64],
    factors: [Option<&[u64]>; COUNT],
    are_right: &dyn Fn(&[Integer; COUNT]) -> bool,
) -> Option<[Integer; COUNT]> {
    let card = control.card()?;
    let others = factors.map(|factor| factor.unwrap_or(common));
    if !others.iter().all(|other| is_wanted(control, common.len(), other.len())) || card.workspace.is_busy() {
        return None;
    }
    let words = card_words(common.len() + others.iter().map(|other| other.len()).max()?);
    let fits = u64::from(card.workspace.reserve(words).product_words) >= words;
    let goes_on = |_| control.check().is_ok();
    control.on_card(|workspace| {
        let products = if fits {
            whole_products(workspace, common, factors, &goes_on)?
        } else {
            let mut products = [const { Integer::new() }; COUNT];
            for (product, other) in products.iter_mut().zip(others) {
                *product = cutting::product(control, workspace, [common, other], &goes_on)?;
            }
            products
        };
        let is_right = products.iter().all(|product| *product >= 0) && are_right(&products);
        if is_right { Ok(products) } else { Err(CardError::Wrong) }
    })
}

/// Like [`products`] without the check, for products that fit the card.
fn whole_products<const COUNT: usize>(
    workspace: &CardWorkspace,
    common: &[u64],
    factors: [Option<&[u64]>; COUNT],
    progress: CardProgress<'_>,
) -> Result<[Integer; COUNT], CardError> {
    let shared = upload(workspace, common)?;
    let own =
        factors.iter().map(|factor| factor.map_or_else(|| Ok(shared.clone()), |own| upload(workspace, own)));
    let own = own.collect::<Result<Vec<_>, _>>()?;
    let pairs: [_; COUNT] = std::array::from_fn(|index| [[&shared, &own[index]]]);
    let wanted =
        pairs.each_ref().map(|pairs| SumOfProducts { pairs, words: shared.words() + pairs[0][1].words() });
    let mut products = [const { Integer::new() }; COUNT];
    for (product, batch) in products.iter_mut().zip(LongBatch::sums_of_products(wanted)?) {
        *product = batch.read(progress)?.remove(0);
    }
    Ok(products)
}

fn upload(workspace: &CardWorkspace, limbs: &[u64]) -> Result<LongBatch, CardError> {
    LongBatch::of(workspace, &[&view(limbs)])
}
