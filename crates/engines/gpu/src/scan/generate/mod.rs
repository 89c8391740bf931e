//! Generates the WGSL of a routine, from the templates in `shaders/scan/` and the routine's numbers. A routine holds no
//! text, so none of a user's can reach a driver's compiler.
//!
//! | module | writes |
//! |---|---|
//! | `limbs` | operations on 32 bits, branches and loops |
//! | `integers` | exact sums, products and comparisons, on as few limbs as the bounds allow |
//! | `division`, `functions`, `modular`, `primes`, `roots` | the other operations, in line or as a call of the narrowest routine that fits |
//! | `wide` | the operations of a wide routine, and the functions for each number of limbs |
//! | `counts` | the functions that need only the counts of prime factors |
//! | `columns` | the terms and the values of running sums |
//! | `nearby` | the calls that ask the table of next primes or a window first |
//! | `instructions` | the routine, its checksum and its goal |
//! | `schedule` | the calls that sieve a piece |
//! | `steps` | the count of operations in each loop and long branch |
//! | `library` | the whole shader, with only the functions that it calls |

mod columns;
mod counts;
mod division;
mod functions;
mod history;
mod instructions;
mod integers;
mod library;
mod limbs;
mod modular;
mod nearby;
mod primes;
mod roots;
mod schedule;
mod steps;
mod wide;
mod words;

use evaluator::routine::Routine;

use self::instructions::{PointCode, PointFunction};
pub use self::schedule::LaneSchedule;
use super::{
    layout::{CUT_SHORT, NO_STOP, RunForm, ScanLayout, limb_count},
    primes::{NEXT_PRIMES_END, NEXT_PRIMES_SUM, PRIME_COUNT},
    sieve::{LINE_WORDS, MEMORY_WORDS, SievePlan},
};
use crate::{receipt::WORK_TURNS_MAX, shader::Variant};

/// The most lines of a routine's code, with every call inlined. A larger shader takes a driver too long to compile.
const INLINED_LINES_MAX: usize = 12_000;

/// The shader of one routine.
#[derive(Debug, Clone)]
pub struct ScanShader {
    source: String,
    schedule: LaneSchedule,
    pub(super) layout: ScanLayout,
    pub(super) sieve: SievePlan,
    /// The number of loops that the evaluation of a point may enter.
    pub(super) loops: usize,
}

/// What all shaders for a routine have in common.
struct ShaderDraft<'r> {
    routine: &'r Routine,
    layout: ScanLayout,
    variant: Variant,
}

impl ScanShader {
    /// Returns the shader for runs of the usual form. See [`ScanShader::for_runs`].
    pub fn generate(routine: &Routine, variant: Variant) -> Option<Self> {
        Self::for_runs(routine, &RunForm::usual(routine), variant)
    }

    /// Returns `None` if the shader would be too large, or the routine has a function that no shader computes. The form of
    /// the runs decides only which shader it is.
    pub fn for_runs(routine: &Routine, form: &RunForm, variant: Variant) -> Option<Self> {
        let draft = ShaderDraft { routine, layout: ScanLayout::of(routine, form)?, variant };
        let strided = draft.shader(LaneSchedule::Strided, SievePlan::default())?;
        let sieve =
            if form.is_long() { SievePlan::of(routine).with_counts(routine) } else { SievePlan::default() };
        let better =
            if sieve.lines.is_empty() && strided.loops == 1 && schedule::has_uneven_loop(&routine.code) {
                draft.shader(LaneSchedule::Refilled, sieve)
            } else if *form != RunForm::Short && strided.loops > 0 {
                draft.shader(LaneSchedule::Queued, sieve)
            } else {
                None
            };
        Some(better.unwrap_or(strided))
    }

    pub fn source(&self) -> &str {
        &self.source
    }

    pub fn schedule(&self) -> LaneSchedule {
        self.schedule
    }
}

impl ShaderDraft<'_> {
    /// Returns `None` if the shader would be too large, or a queue would have nothing to gather.
    fn shader(&self, schedule: LaneSchedule, mut sieve: SievePlan) -> Option<ScanShader> {
        let Self { routine, layout, variant } = self;
        let code = |function| instructions::point_function(routine, layout, &sieve, function);
        let is_refilled = schedule == LaneSchedule::Refilled;
        let evaluate = code(if is_refilled { PointFunction::Slice } else { PointFunction::Whole })?;
        let mut functions =
            vec![evaluate.text, instructions::merged_function(layout), wide::functions(routine, &sieve)];
        functions.push(columns::functions(layout));
        if schedule == LaneSchedule::Queued {
            // Lists of factors leave room for so few points that gathering them does not pay.
            let screen =
                code(PointFunction::Screen).filter(|screen| screen.postpones && !sieve.lists_factors());
            sieve.has_screen = screen.is_some();
            if !sieve.has_screen && sieve.lines.is_empty() {
                return None;
            }
            functions.push(screen.unwrap_or_else(PointCode::idle_screen).text);
            functions.push(schedule::sieve_function(&sieve));
        }
        let units_max = u32::try_from(routine.loop_units_max).unwrap_or(u32::MAX).min(u32::MAX - 1);
        let constants = [
            ("POINT_LIMBS", layout.point_limbs() as u64),
            ("PIECE_WORDS", (1 + layout.point_limbs() + LINE_WORDS * sieve.lines.len()) as u64),
            ("CHECKSUM_LIMBS", limb_count(&layout.checksum) as u64),
            ("VALUE_LIMBS", limb_count(&layout.value) as u64),
            ("LOOP_UNITS_MAX", units_max.into()),
            ("TURNS_MAX", WORK_TURNS_MAX.into()),
            ("NO_STOP", NO_STOP.into()),
            ("CUT_SHORT", CUT_SHORT.into()),
            // WGSL has no empty array.
            ("SAVED_LIMBS", evaluate.saved_limbs.max(1) as u64),
            ("LINES", sieve.lines.len().max(1) as u64),
            ("LINE_WORDS", LINE_WORDS as u64),
            ("TABLE_START", PRIME_COUNT.into()),
            ("TABLE_END", NEXT_PRIMES_END.into()),
            ("TABLE_SUM", NEXT_PRIMES_SUM.into()),
            ("MEMORY_WORDS", MEMORY_WORDS.into()),
            ("HAS_STRETCHES", (schedule == LaneSchedule::Queued).into()),
            ("HAS_SCREEN", sieve.has_screen.into()),
            ("IS_GATED", sieve.rejected.is_some().into()),
            ("REJECTED_COVERAGE", sieve.rejected.unwrap_or_default().0.into()),
        ];
        let constants = constants.map(|(name, value)| format!("const {name}: u32 = {value}u;\n")).concat();
        let linked = library::link(&(constants + &functions.concat()), schedule, *variant);
        // Wide operations have a limit of their own.
        let lines_max = INLINED_LINES_MAX * (1 + usize::from(routine.is_wide()));
        (linked.lines <= lines_max && !routine.is_too_wide()).then(|| ScanShader {
            source: linked.source,
            schedule,
            layout: layout.clone(),
            sieve,
            loops: linked.loops,
        })
    }
}
