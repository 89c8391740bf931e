//! Runs one target on many inputs, catches panics, measures memory and CPU time, and reports the input that
//! fails.

use std::{
    fmt::Write as _,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use fuzz::{FuzzResult, FuzzTarget, mutation::Mutator};
use nix::time::{ClockId, clock_gettime};

/// In the long tests an input may take this much CPU time, and [`TIME_PER_BYTE_MAX`] more for each byte.
const FIXED_TIME_MAX: Duration = Duration::from_millis(100);
/// Enough for linear work with the profile `ci`, which optimises little, while allocations are counted.
const TIME_PER_BYTE_MAX: Duration = Duration::from_micros(10);
/// The maximum number of input bytes shown in a message.
const SHOWN_BYTES_MAX: usize = 600;

pub(crate) struct FuzzRunner {
    target: &'static FuzzTarget,
    watches_time: bool,
}

impl FuzzRunner {
    pub(crate) fn of(name: &str) -> Self {
        let target = fuzz::target(name).unwrap_or_else(|| panic!("no target is named {name}"));
        Self { target, watches_time: false }
    }

    pub(crate) fn watching_time(self) -> Self {
        Self { watches_time: true, ..self }
    }

    /// Runs the seeds, which must all be valid, and then `inputs` mutated inputs.
    pub(crate) fn run(&self, inputs: u64) {
        let seeds = (self.target.seeds)();
        assert!(!seeds.is_empty(), "{} has no seed", self.target.name);
        for seed in &seeds {
            // Run once unmeasured, so that lazy initialization is not counted.
            assert_eq!((self.target.read)(seed), FuzzResult::Valid, "a seed was refused: {}", shown(seed));
            self.try_one("a seed", seed);
        }
        let mut mutator = Mutator::new(seeds, 1);
        let mut values = 0;
        let mut slowest = (Duration::ZERO, 0);
        let mut largest = (0, 0, 0);
        for number in 0..inputs {
            let input = mutator.next_input();
            let (result, bytes, time) = self.try_one(&format!("input {number}"), &input);
            values += u64::from(result == FuzzResult::Valid);
            slowest = slowest.max((time, number));
            largest = largest.max((bytes, input.len(), number));
        }
        assert!(values < inputs, "no input was damaged");
        println!(
            "{}: {inputs} inputs, {values} of them valid; most memory {} bytes (input {} of {} bytes); slowest {} us \
             (input {})",
            self.target.name,
            largest.0,
            largest.2,
            largest.1,
            slowest.0.as_micros(),
            slowest.1
        );
    }

    /// Runs one input and checks its bounds. `which` identifies it in failure messages.
    fn try_one(&self, which: &str, input: &[u8]) -> (FuzzResult, usize, Duration) {
        let name = self.target.name;
        let (result, bytes, mut time) = self.measure(which, input);
        let bytes_max = self.target.memory.bytes_max(input.len());
        assert!(
            bytes <= bytes_max,
            "{name}, {which}: {} bytes took {bytes} bytes of memory, over {bytes_max}: {}",
            input.len(),
            shown(input)
        );
        let time_max =
            FIXED_TIME_MAX + TIME_PER_BYTE_MAX * u32::try_from(input.len()).expect("inputs are short");
        if self.watches_time && time > time_max {
            // Measure again to rule out noise: a slow input is slow every time.
            time = (0..3).map(|_| self.measure(which, input).2).fold(time, Duration::min);
            assert!(time <= time_max, "{name}, {which} takes {time:?}: {}", shown(input));
        }
        (result, bytes, time)
    }

    fn measure(&self, which: &str, input: &[u8]) -> (FuzzResult, usize, Duration) {
        let mut result = None;
        let begin = thread_cpu_time();
        let memory = allocation_counter::measure(|| {
            result = Some(catch_unwind(AssertUnwindSafe(|| (self.target.read)(input))));
        });
        let time = thread_cpu_time().saturating_sub(begin);
        let Some(Ok(reading)) = result else {
            panic!("{}, {which} panics: {}", self.target.name, shown(input));
        };
        (reading, usize::try_from(memory.bytes_max).unwrap_or(usize::MAX), time)
    }
}

fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("the thread has a clock").into()
}

/// Formats the input as a Rust byte string literal.
fn shown(input: &[u8]) -> String {
    let mut text = format!("b\"{}\"", input[..input.len().min(SHOWN_BYTES_MAX)].escape_ascii());
    if input.len() > SHOWN_BYTES_MAX {
        let _ = write!(text, "… ({} bytes)", input.len());
    }
    text
}
