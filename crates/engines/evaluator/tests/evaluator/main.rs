//! Tests answers, routines and scans against known values and simple references.

mod analysis;
mod comparisons;
mod definitions;
mod expression_answers;
mod expression_bounds;
mod expression_claims;
mod expression_forms;
mod expression_functions;
mod expression_integers;
mod expression_range;
mod expression_residues;
mod expression_searches;
mod far_ends;
mod kept_sieves;
mod lanes;
mod loans;
mod random_statements;
mod real_values;
mod released_answers;
mod requests;
mod scans;
mod shared_lines;
mod shared_terms;
mod sieves;
mod wording;
mod words;
