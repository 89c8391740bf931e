//! Replaces two functions of glibc, whose current versions would make the executables need glibc 2.35. naga calls them
//! to fold `asinh` in a shader, and a driver that the process loads gets them too.

// SAFETY: this is the signature in C.
#[unsafe(no_mangle)]
extern "C" fn hypot(x: f64, y: f64) -> f64 {
    libm::hypot(x, y)
}

// SAFETY: this is the signature in C.
#[unsafe(no_mangle)]
extern "C" fn hypotf(x: f32, y: f32) -> f32 {
    libm::hypotf(x, y)
}
