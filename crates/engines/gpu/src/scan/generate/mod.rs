//! Generates the WGSL of a routine, from the templates in `shaders/scan/` and the routine's numbers. A routine holds no
//! text, so none of a user's can reach a driver's compiler.
//!
//! | module | writes |
//! |---|---|
//! | `limbs` | operations on 32 bits, branches and loops |
//! | `integers` | exact sums, products and comparisons, on as few limbs as the bounds allow |
//! | `division`, `functions` | the other operations, in line or as a call of the narrowest routine that fits |
//! | `instructions` | the routine, its checksum and its goal |
//! | `steps` | the count of operations in each loop and long branch |
//! | `library` | the whole shader, with only the functions that it calls |

mod division;
mod functions;
mod instructions;
mod integers;
mod library;
mod limbs;
mod steps;
mod words;

use evaluator::routine::Routine;

use super::layout::{CUT_SHORT, NO_STOP, ScanLayout, limb_count};
use crate::{receipt::WORK_TURNS_MAX, shader::Variant};

/// The most lines of a routine's code, with every call inlined. A larger shader takes a driver too long to compile.
const INLINED_LINES_MAX: usize = 12_000;

/// The shader of one routine.
#[derive(Debug, Clone)]
pub struct ScanShader {
    source: String,
    pub(super) layout: ScanLayout,
    /// The number of loops that the evaluation of a point may enter.
    pub(super) loops: usize,
}

impl ScanShader {
    /// Returns `None` if the shader would be too large, or the routine has a function that no shader computes.
    pub fn generate(routine: &Routine, variant: Variant) -> Option<Self> {
        let layout = ScanLayout::of(routine)?;
        let units_max = u32::try_from(routine.loop_units_max).unwrap_or(u32::MAX).min(u32::MAX - 1);
        let constants = [
            ("POINT_LIMBS", layout.point_limbs() as u64),
            ("CHECKSUM_LIMBS", limb_count(&layout.checksum) as u64),
            ("VALUE_LIMBS", limb_count(&layout.value) as u64),
            ("LOOP_UNITS_MAX", units_max.into()),
            ("TURNS_MAX", WORK_TURNS_MAX.into()),
            ("NO_STOP", NO_STOP.into()),
            ("CUT_SHORT", CUT_SHORT.into()),
        ];
        let generated = [
            constants.map(|(name, value)| format!("const {name}: u32 = {value}u;\n")).concat(),
            instructions::evaluate_function(routine, &layout)?,
            instructions::merged_function(&layout),
        ];
        let linked = library::link(&generated.concat(), variant);
        let shader = Self { source: linked.source, layout, loops: linked.size.loops };
        (linked.size.lines <= INLINED_LINES_MAX).then_some(shader)
    }

    pub fn source(&self) -> &str {
        &self.source
    }
}
