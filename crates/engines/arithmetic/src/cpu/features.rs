//! Detects the sets of x86 instructions for which we have code.

#[inline]
pub fn has_avx() -> bool {
    is_x86_feature_detected!("avx")
}

/// AVX2, FMA and POPCNT.
#[inline]
pub fn has_avx2() -> bool {
    is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma") && is_x86_feature_detected!("popcnt")
}

/// AVX-512 F alone.
#[inline]
pub fn has_avx512_foundation() -> bool {
    is_x86_feature_detected!("avx512f")
}

/// All of [`has_avx2`], and AVX-512 F, BW, CD, DQ and VL.
#[inline]
pub fn has_avx512() -> bool {
    has_avx2()
        && has_avx512_foundation()
        && is_x86_feature_detected!("avx512bw")
        && is_x86_feature_detected!("avx512cd")
        && is_x86_feature_detected!("avx512dq")
        && is_x86_feature_detected!("avx512vl")
}

/// All of [`has_avx512`], and IFMA and VBMI.
#[inline]
pub fn has_ifma() -> bool {
    has_avx512() && is_x86_feature_detected!("avx512ifma") && is_x86_feature_detected!("avx512vbmi")
}
