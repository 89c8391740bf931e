//! Lets the loops of the sieve use the newer instructions of this CPU.

/// Only code that is inlined into `run` can use those instructions.
#[inline]
pub(crate) fn with_newer_instructions<T>(run: impl FnOnce() -> T) -> T {
    #[cfg(target_arch = "x86_64")]
    if arithmetic::cpu::features::has_avx2()
        && is_x86_feature_detected!("bmi1")
        && is_x86_feature_detected!("bmi2")
        && is_x86_feature_detected!("popcnt")
    {
        #[target_feature(enable = "avx2,bmi1,bmi2,popcnt")]
        fn newer<T>(run: impl FnOnce() -> T) -> T {
            run()
        }
        // SAFETY: this CPU has those features.
        return unsafe { newer(run) };
    }
    run()
}
