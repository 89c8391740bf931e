//! Plans and answers ranges as the answer versions 1 to 3 do: a range has one variable and constant bounds, and its
//! tasks have a fixed length.

mod answer;
mod body;
mod join;
mod line;
mod task;

pub use answer::RangeAnswer;
pub use body::RangeBody;
pub(super) use line::RangeLine;
pub use task::RangeTask;
