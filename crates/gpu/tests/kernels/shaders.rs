//! Checks without an adapter that every shader is valid in every variant, uses no floats, and has the same
//! data layout as the Rust code.

use gpu::{Shader, Variant, WORKGROUP_INVOCATIONS};
use naga::{
    AddressSpace, Module, ScalarKind, TypeInner,
    valid::{Capabilities, ValidationFlags, Validator},
};

fn parsed(shader: Shader, variant: Variant) -> Module {
    let source = shader.source(variant);
    assert!(!source.contains("//!include"), "{}: unresolved include", shader.name());
    naga::front::wgsl::parse_str(&source)
        .unwrap_or_else(|error| panic!("{} ({variant}): {}", shader.name(), error.emit_to_string(&source)))
}

fn all() -> impl Iterator<Item = (Shader, Variant)> {
    Shader::ALL.into_iter().flat_map(|shader| Variant::ALL.map(|variant| (shader, variant)))
}

#[test]
fn every_shader_is_valid_with_only_the_capabilities_of_its_variant() {
    for (shader, variant) in all() {
        let capabilities = match variant {
            Variant::Base => Capabilities::empty(),
            Variant::Native => Capabilities::SHADER_INT64,
        };
        let module = parsed(shader, variant);
        let validated = Validator::new(ValidationFlags::all(), capabilities).validate(&module);
        assert!(validated.is_ok(), "{} ({variant}): {:?}", shader.name(), validated.err());
    }
}

#[test]
fn no_shader_has_a_float_in_any_type() {
    for (shader, variant) in all() {
        for (_, kind) in parsed(shader, variant).types.iter() {
            let scalar = kind.inner.scalar().map(|scalar| scalar.kind);
            let is_float = matches!(scalar, Some(ScalarKind::Float | ScalarKind::AbstractFloat))
                || matches!(kind.inner, TypeInner::Matrix { .. });
            assert!(!is_float, "{} ({variant}): {:?}", shader.name(), kind.inner);
        }
    }
}

#[test]
fn every_kernel_has_the_workgroup_and_the_bindings_that_the_engine_uses() {
    for (shader, variant) in all() {
        let module = parsed(shader, variant);
        let [entry] = &module.entry_points[..] else { panic!("{}: one entry point", shader.name()) };
        assert_eq!(entry.name, "main");
        // The long product kernels use larger workgroups and more buffers.
        let is_transform =
            [Shader::ProductColumns, Shader::ProductRows, Shader::ProductCarry].contains(&shader);
        let invocations = if is_transform { 256 } else { WORKGROUP_INVOCATIONS };
        assert_eq!(entry.workgroup_size, [invocations, 1, 1], "{}", shader.name());
        let mut bindings: Vec<(u32, u32, bool)> = Vec::new();
        for (_, variable) in module.global_variables.iter() {
            let Some(binding) = variable.binding else { continue };
            let access = match variable.space {
                AddressSpace::Storage { access } => access,
                AddressSpace::Uniform => naga::StorageAccess::LOAD,
                _ => panic!("{}: a binding is not a buffer", shader.name()),
            };
            bindings.push((binding.group, binding.binding, access.contains(naga::StorageAccess::STORE)));
        }
        bindings.sort_unstable();
        let expected: &[(u32, u32, bool)] = match shader {
            Shader::ProductColumns | Shader::ProductRows => {
                &[(0, 0, false), (0, 1, false), (0, 2, false), (0, 4, true)]
            }
            Shader::ProductCarry => {
                &[(0, 0, false), (0, 1, false), (0, 2, false), (0, 3, false), (0, 4, true), (0, 5, true)]
            }
            _ => &[(0, 0, false), (0, 1, true)],
        };
        let ticket_and_receipt = [(0, 6, false), (0, 7, true)];
        assert_eq!(bindings, [expected, &ticket_and_receipt].concat(), "{} ({variant})", shader.name());
    }
}

/// Returns the size of a struct and the offsets of its members, in bytes.
fn layout(module: &Module, name: &str) -> (u32, Vec<(String, u32)>) {
    let found = module.types.iter().find_map(|(_, kind)| match &kind.inner {
        TypeInner::Struct { members, span } if kind.name.as_deref() == Some(name) => {
            let offsets =
                members.iter().map(|member| (member.name.clone().unwrap_or_default(), member.offset));
            Some((*span, offsets.collect()))
        }
        _ => None,
    });
    found.unwrap_or_else(|| panic!("no struct {name}"))
}

fn offsets(members: &[(&str, u32)]) -> Vec<(String, u32)> {
    members.iter().map(|(name, offset)| ((*name).to_owned(), *offset)).collect()
}

#[test]
fn struct_layouts_match_the_host() {
    for variant in Variant::ALL {
        let digits = parsed(Shader::DigitExtraction, variant);
        let segment = [
            ("base", 0),
            ("exponent", 8),
            ("step", 16),
            ("bits_per_term", 20),
            ("power", 24),
            ("alternates", 28),
            ("parity", 32),
            ("terms", 36),
            ("terms_per_invocation", 40),
            ("exponent_bits", 44),
        ];
        assert_eq!(layout(&digits, "Segment"), (48, offsets(&segment)));
        assert_eq!(layout(&digits, "Sum"), (32, offsets(&[("limbs", 0)])));
        let words = parsed(Shader::WordArithmetic, variant);
        let operands =
            [("a", 0), ("b", 8), ("modulus", 16), ("c", 24), ("d", 32), ("exponent", 40), ("unused", 44)];
        assert_eq!(layout(&words, "Operands"), (48, offsets(&operands)));
        assert_eq!(layout(&words, "Results").0, 128);
        let residues = parsed(Shader::Residues, variant);
        let batch = [
            ("expressions", 0),
            ("moduli", 4),
            ("expressions_at", 8),
            ("steps_at", 12),
            ("words_at", 16),
            ("unused", 20),
            ("pairs", 24),
        ];
        assert_eq!(layout(&residues, "Batch").1, offsets(&batch));
        let series = parsed(Shader::SeriesResidues, variant);
        let segment = [
            ("first", 0),
            ("terms", 8),
            ("terms_per_invocation", 12),
            ("pieces", 16),
            ("moduli", 20),
            ("pairs", 24),
        ];
        assert_eq!(layout(&series, "Segment").1, offsets(&segment));
        assert_eq!(layout(&series, "Sum"), (32, offsets(&[("p", 0), ("q", 8), ("b", 16), ("t", 24)])));
        let integers = parsed(Shader::IntegerArithmetic, variant);
        let operands = [
            ("a", 0),
            ("b", 32),
            ("divisor", 64),
            ("word", 72),
            ("exponent", 80),
            ("negative", 84),
            ("shift", 88),
            ("unused", 92),
        ];
        assert_eq!(layout(&integers, "Operands"), (96, offsets(&operands)));
        assert_eq!(layout(&integers, "Results").0, 320);
        let ranges = parsed(Shader::RangeCheck, variant);
        let work = [
            ("first", 0),
            ("values", 16),
            ("values_per_invocation", 20),
            ("instructions", 24),
            ("unused", 28),
            ("code", 32),
        ];
        assert_eq!(layout(&ranges, "Work").1, offsets(&work));
        let output = [("sum", 0), ("first_false", 16), ("deferred", 20), ("listed", 24)];
        assert_eq!(layout(&ranges, "Output"), (64, offsets(&output)));
        let peak = parsed(Shader::IntegerPeak, variant);
        assert_eq!(layout(&peak, "Ticket"), (8, offsets(&[("serial", 0), ("turns", 4)])));
        assert_eq!(layout(&peak, "Receipt"), (4096, offsets(&[("serial", 0), ("finished", 4)])));
        assert_eq!(layout(&peak, "Work"), (8, offsets(&[("rounds", 0), ("multiplier", 4)])));
    }
}
