//! Tests the table of functions.

use expression::{Dialect, Function};

#[test]
fn a_released_dialect_gains_no_function() {
    let released = [
        (Dialect::Basic, 25),
        (Dialect::Forms, 46),
        (Dialect::Searches, 59),
        (Dialect::Analysis, 72),
        (Dialect::Ninth, 98),
    ];
    for (dialect, count) in released {
        let is_known = |function: &Function| {
            Function::named(function.name().as_bytes(), dialect).any(|named| named == *function)
        };
        let known = Function::ALL.into_iter().filter(is_known).count();
        assert_eq!(known, count, "{dialect:?} is released; a new function needs a new dialect");
    }
}
