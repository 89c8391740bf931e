//! Replaces the functions behind `mul_add`. Those of mingw-w64 round more than once, and our error bounds assume one rounding.

// SAFETY: this is the signature in C.
#[unsafe(no_mangle)]
extern "C" fn fma(x: f64, y: f64, z: f64) -> f64 {
    libm::fma(x, y, z)
}

// SAFETY: this is the signature in C.
#[unsafe(no_mangle)]
extern "C" fn fmaf(x: f32, y: f32, z: f32) -> f32 {
    libm::fmaf(x, y, z)
}
