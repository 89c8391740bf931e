//! Reports the work of a job and the longest path through it.

use std::time::Duration;

use arithmetic::parallel::Parallelism;
use serde_json::json;

/// The report tells the gain on this many cores.
const GAIN_CORES: u32 = 64;

/// How far the tasks with long arithmetic could use more cores, with the hashing and writing of their outcomes.
#[derive(Default)]
pub(super) struct MeasuredTasks {
    tasks: u64,
    elapsed: Duration,
    parallelism: Parallelism,
}

impl MeasuredTasks {
    /// Adds a task that took `elapsed` to compute, write and hash its outcome.
    pub(super) fn add(&mut self, elapsed: Duration, steps: [Parallelism; 3]) {
        self.tasks += 1;
        self.elapsed += elapsed;
        for step in steps {
            self.parallelism += step;
        }
    }

    pub(super) fn print(&self, all_tasks: u64) {
        let Parallelism { work, span, serial } = self.parallelism;
        if self.tasks < all_tasks {
            println!("  in the {} of {all_tasks} tasks with long arithmetic:", self.tasks);
        }
        println!("  {:<24}{:>10.3} s", "work of all threads", work.as_secs_f64());
        let gain = self.parallelism.gain(GAIN_CORES);
        let path = span.as_secs_f64();
        println!(
            "  {:<24}{path:>10.3} s, which allows a gain of {gain:.1} on {GAIN_CORES} cores",
            "longest path"
        );
        let percent = 100.0 * serial.div_duration_f64(self.elapsed);
        println!(
            "  {:<24}{:>10.3} s, {percent:.1} % of the time",
            "only one thread can run",
            serial.as_secs_f64()
        );
    }

    pub(super) fn to_json(&self) -> serde_json::Value {
        json!({
            "tasks": self.tasks,
            "elapsed_s": self.elapsed.as_secs_f64(),
            "work_s": self.parallelism.work.as_secs_f64(),
            "longest_path_s": self.parallelism.span.as_secs_f64(),
            "serial_s": self.parallelism.serial.as_secs_f64(),
        })
    }
}
