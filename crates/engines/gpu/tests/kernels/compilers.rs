//! Gives every kernel to compilers other than naga, without an adapter: clang, on which Apple's compiler for
//! Metal is built, Khronos's validator of SPIR-V, and Tint, the compiler of Chromium's WebGPU.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use gpu::{
    KernelKey, Variant,
    screening::{FloatWidth, ScreeningKernel},
    translation::{RUNTIME_CHECKS, SpecialisedKernel},
};
use naga::{
    back::msl,
    proc::{BoundsCheckPolicies, BoundsCheckPolicy},
};
use rayon::prelude::*;

use crate::samples::sources::generated_sources;

const RANDOM_STATEMENTS: u64 = 6;

/// Runs `check` for every kernel in both variants, with a path for its file. Of a screening's kernels it takes those
/// that the backend `has_features` for.
fn for_every_kernel(
    has_features: fn(&ScreeningKernel) -> bool,
    check: impl Fn(&SpecialisedKernel, &Path) + Sync,
) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    KernelKey::all().into_par_iter().for_each(|kernel| {
        for variant in Variant::ALL {
            let specialised = SpecialisedKernel::new(kernel, variant).expect("a valid kernel");
            check(&specialised, &folder.path().join(format!("{kernel} ({variant})")));
        }
    });
    ScreeningKernel::all().into_par_iter().filter(has_features).for_each(|kernel| {
        let specialised = SpecialisedKernel::of_screening(kernel).expect("a valid kernel");
        check(&specialised, &folder.path().join(kernel.name()));
    });
    generated_sources(RANDOM_STATEMENTS).into_par_iter().for_each(|source| {
        let kernel = SpecialisedKernel::of_source(&source.text, &[]).expect("a valid kernel");
        check(&kernel, &folder.path().join(format!("{} ({})", source.name, source.variant)));
    });
}

/// Runs a compiler, and fails with its messages unless it accepts `file`.
fn assert_accepts(compiler: &mut Command, file: &Path) -> String {
    let name = compiler.get_program().display().to_string();
    let output = compiler.arg(file).output();
    let output = output.unwrap_or_else(|error| panic!("cannot run {name}: {error}; `make ci` installs it"));
    let messages = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{name} refuses {}: {messages}", file.display());
    messages
}

fn beside_this_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kernels").join(name)
}

#[test]
fn clang_accepts_every_kernel_in_the_language_of_metal() {
    // These are wgpu's options on macOS 12, except that the kernel has no pipeline layout here.
    let options = msl::Options {
        lang_version: (2, 4),
        bounds_check_policies: BoundsCheckPolicies {
            index: BoundsCheckPolicy::Restrict,
            buffer: BoundsCheckPolicy::Restrict,
            ..BoundsCheckPolicies::default()
        },
        zero_initialize_workgroup_memory: false,
        force_loop_bounding: RUNTIME_CHECKS.force_loop_bounding,
        ..msl::Options::default()
    };
    let has_features = |kernel: &ScreeningKernel| kernel.float_width() != Some(FloatWidth::F64);
    for_every_kernel(has_features, |kernel, file| {
        let written =
            msl::write_string(&kernel.module, &kernel.info, &options, &msl::PipelineOptions::default());
        let (source, _) = written.expect("naga writes Metal's language");
        fs::write(file, source).expect("writable");
        let mut clang = Command::new("clang");
        clang.args(["-x", "c++", "-std=c++14", "-fsyntax-only", "-Wno-unknown-attributes", "-I"]);
        assert_accepts(clang.arg(beside_this_file("metal")), file);
    });
}

#[test]
fn spirv_val_accepts_every_kernel_for_vulkan() {
    for_every_kernel(
        |_| true,
        |kernel, file| {
            let words = kernel.to_spirv().expect("naga writes SPIR-V");
            fs::write(file, words.into_iter().flat_map(u32::to_le_bytes).collect::<Vec<u8>>())
                .expect("writable");
            assert_accepts(Command::new("spirv-val").args(["--target-env", "vulkan1.3"]), file);
        },
    );
}

/// WebGPU has no 64-bit integers, so Tint gets only the base variant, and the kernels that need no feature.
#[test]
#[ignore = "long: some seconds, after `scripts/setup tint` has fetched 100 MB"]
fn tint_accepts_every_kernel() {
    let describe = |kernel: KernelKey| {
        let constants: serde_json::Map<_, _> =
            kernel.overrides().into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
        let code = kernel.shader().source(Variant::Base);
        serde_json::json!({ "name": kernel.to_string(), "code": code, "constants": constants })
    };
    let mut kernels: Vec<_> = KernelKey::all().into_iter().map(describe).collect();
    for source in generated_sources(300).into_iter().filter(|source| source.variant == Variant::Base) {
        kernels.push(serde_json::json!({ "name": source.name, "code": source.text, "constants": {} }));
    }
    let f32 = FloatWidth::F32;
    for kernel in [ScreeningKernel::Matrix(f32), ScreeningKernel::RandomFloats(f32), ScreeningKernel::Memory]
    {
        kernels.push(serde_json::json!({ "name": kernel.name(), "code": kernel.source(), "constants": {} }));
    }
    let list = tempfile::NamedTempFile::new().expect("a temporary file");
    serde_json::to_writer(&list, &kernels).expect("writable");
    let mut node = Command::new("node");
    node.arg(beside_this_file("tint.mjs")).arg(Path::new(env!("CARGO_TARGET_TMPDIR")).join("../tint"));
    let messages = assert_accepts(&mut node, list.path());
    assert!(messages.contains(&format!("{} kernels compile", kernels.len())), "{messages}");
}
