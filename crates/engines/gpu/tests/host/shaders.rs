//! Checks without an adapter that every shader is valid in every variant and has the same data layout as the
//! Rust code, and that only those of a screening use floats.

use std::sync::LazyLock;

use evaluator::scan;
use expression::Function;
use gpu::{
    ScanShader, Shader, Variant, WORKGROUP_INVOCATIONS, screening::ScreeningKernel,
    translation::SpecialisedKernel,
};
use job::expressions::ScanTask;
use naga::{
    AddressSpace, BinaryOperator, Expression, Module, ScalarKind, TypeInner,
    valid::{Capabilities, ValidationFlags, Validator},
};

use crate::{
    random_statements::whole_task,
    samples::sources::{NamedSource, generated_sources},
};

fn parse(name: &str, source: &str) -> Module {
    assert!(!source.contains("//!include"), "{name}: unresolved include");
    naga::front::wgsl::parse_str(source)
        .unwrap_or_else(|error| panic!("{name}: {}", error.emit_to_string(source)))
}

fn parsed(shader: Shader, variant: Variant) -> Module {
    parse(shader.name(), &shader.source(variant))
}

/// Returns every shader file and many generated shaders, each with its name and variant.
fn all() -> &'static [(String, Variant, Module)] {
    static MODULES: LazyLock<Vec<(String, Variant, Module)>> = LazyLock::new(|| {
        let files = Shader::ALL.into_iter().flat_map(|shader| {
            Variant::ALL.map(|variant| NamedSource {
                name: shader.name().to_owned(),
                variant,
                text: shader.source(variant),
            })
        });
        let sources = files.chain(generated_sources(test_scale::cases(60)));
        sources
            .map(|source| (source.name.clone(), source.variant, parse(&source.name, &source.text)))
            .collect()
    });
    &MODULES
}

#[test]
fn every_shader_is_valid_with_only_the_capabilities_of_its_variant() {
    for (name, variant, module) in all() {
        let capabilities = match variant {
            Variant::Base => Capabilities::empty(),
            Variant::Native => Capabilities::SHADER_INT64,
        };
        let validated = Validator::new(ValidationFlags::all(), capabilities).validate(module);
        assert!(validated.is_ok(), "{name} ({variant}): {:?}", validated.err());
    }
}

#[test]
fn every_function_with_a_kernel_in_its_row_has_a_shader() {
    for function in Function::ALL.into_iter().filter(|function| function.row().kernel_weight.is_some()) {
        let arguments = ["n", "3", "7", "2"][..function.arity()].join(", ");
        let task = whole_task(&format!("find n in 3..=999: {}({arguments}) == 1", function.name()));
        let routines = scan::routines(&task, task.first..=task.last);
        let has_shader =
            routines.iter().any(|routine| ScanShader::generate(routine, Variant::Base).is_some());
        assert!(has_shader, "{function:?} needs an arm in src/scan/generate/functions.rs");
    }
}

#[test]
fn no_shader_has_a_float_in_any_type() {
    for (name, variant, module) in all() {
        for (_, kind) in module.types.iter() {
            let scalar = kind.inner.scalar().map(|scalar| scalar.kind);
            let is_float = matches!(scalar, Some(ScalarKind::Float | ScalarKind::AbstractFloat))
                || matches!(kind.inner, TypeInner::Matrix { .. });
            assert!(!is_float, "{name} ({variant}): {:?}", kind.inner);
        }
    }
}

/// Counts the signed `%`, which NVIDIA's driver computes wrongly, and the `/` and `%` of 64-bit integers, which do not
/// compile for Metal.
fn unportable_divisions(module: &Module) -> usize {
    let info = Validator::new(ValidationFlags::all(), Capabilities::all()).validate(module).expect("valid");
    let functions = module.functions.iter().map(|(handle, function)| (function, &info[handle]));
    let entries = module.entry_points.iter().enumerate();
    let entries = entries.map(|(index, entry)| (&entry.function, info.get_entry_point(index)));
    let mut count = 0;
    for (function, types) in functions.chain(entries) {
        for (handle, expression) in function.expressions.iter() {
            let Expression::Binary { op: op @ (BinaryOperator::Divide | BinaryOperator::Modulo), .. } =
                expression
            else {
                continue;
            };
            let scalar = types[handle].ty.inner_with(&module.types).scalar().expect("a number");
            let is_wide = scalar.width == 8 && scalar.kind != ScalarKind::Float;
            let is_signed_remainder = scalar.kind == ScalarKind::Sint && *op == BinaryOperator::Modulo;
            count += usize::from(is_wide || is_signed_remainder);
        }
    }
    count
}

#[test]
fn no_shader_has_a_signed_remainder_or_a_division_of_64_bits() {
    for (name, variant, module) in all() {
        assert_eq!(unportable_divisions(module), 0, "{name} ({variant})");
    }
    for kernel in ScreeningKernel::all() {
        assert_eq!(unportable_divisions(&parse(kernel.name(), &kernel.source())), 0, "{}", kernel.name());
    }
    for (kind, count) in [("u32", 0), ("i32", 1), ("vec2<i32>", 1), ("u64", 2), ("i64", 2)] {
        let source = format!("fn f(a: {kind}, b: {kind}) {{ var c = a / b; c %= b; }}");
        assert_eq!(unportable_divisions(&parse(kind, &source)), count, "{kind}");
    }
}

#[test]
fn the_largest_reports_and_a_sieve_fit_the_workgroup_memory_of_every_adapter() {
    let primes = "is_prime(n) and is_prime(3*n + 2) and is_prime(5*n + 2) and is_prime(7*n + 2)";
    let task = whole_task(&format!("sum(n in 1..=2^31 if {primes}: n^8 - n^7 * 99)"));
    let mut routine = scan::routines(&task, task.first..=task.last).pop().expect("a routine");
    routine.checksum = evaluator::routine::ChecksumKind::Mixed;
    let module = parse("scan", ScanShader::generate(&routine, Variant::Base).expect("a shader").source());
    let shared =
        module.global_variables.iter().filter(|(_, variable)| variable.space == AddressSpace::WorkGroup);
    let sizes = shared
        .map(|(_, variable)| module.types[variable.ty].inner.size(module.to_ctx()).next_multiple_of(16));
    assert!((15_900..=16_384).contains(&sizes.sum::<u32>()));
}

#[test]
fn every_kernel_has_the_workgroup_and_the_bindings_that_the_engine_uses() {
    for (name, variant, module) in all() {
        let [entry] = &module.entry_points[..] else { panic!("{name}: one entry point") };
        assert_eq!(entry.name, "main");
        let file = Shader::ALL.into_iter().find(|shader| shader.name() == name);
        let invocations = file.map_or(WORKGROUP_INVOCATIONS, Shader::invocations);
        assert_eq!(entry.workgroup_size, [invocations, 1, 1], "{name}");
        let mut bindings: Vec<(u32, u32, bool)> = Vec::new();
        for (_, variable) in module.global_variables.iter() {
            let Some(binding) = variable.binding else { continue };
            let access = match variable.space {
                AddressSpace::Storage { access } => access,
                AddressSpace::Uniform => naga::StorageAccess::LOAD,
                _ => panic!("{name}: a binding is not a buffer"),
            };
            bindings.push((binding.group, binding.binding, access.contains(naga::StorageAccess::STORE)));
        }
        bindings.sort_unstable();
        let sieves = module
            .global_variables
            .iter()
            .any(|(_, variable)| variable.name.as_deref() == Some("sieving_primes"));
        let expected: &[(u32, u32, bool)] = match name.as_str() {
            "long_forward" | "long_convolution" | "long_inverse" => {
                &[(0, 0, false), (0, 1, false), (0, 2, true), (0, 3, true), (0, 4, false)]
            }
            "long_product" | "long_short_product" | "long_sum" | "long_carry" => {
                &[(0, 0, false), (0, 2, true), (0, 3, true)]
            }
            "long_polynomial" | "long_decimals" | "long_summary" => &[(0, 0, false), (0, 2, true)],
            "terms of a sum" => &[(0, 0, false), (0, 1, true), (0, 2, false), (0, 3, true)],
            "prefix of a sum" => &[(0, 0, false), (0, 1, true), (0, 2, true)],
            "points of a sum" => &[(0, 0, false), (0, 1, true), (0, 3, true)],
            _ if sieves => &[(0, 0, false), (0, 1, true), (0, 2, false)],
            _ => &[(0, 0, false), (0, 1, true)],
        };
        let ticket_and_receipt = [(0, 6, false), (0, 7, true)];
        assert_eq!(bindings, [expected, &ticket_and_receipt].concat(), "{name} ({variant})");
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
        let task = whole_task("sum(a in 1..=2^33, b in -1..=1: a * b)");
        let shader = ScanShader::generate(&scan::routines(&task, task.first..=task.last)[0], variant);
        let scan = parse("scan", shader.expect("a shader").source());
        assert_eq!(
            layout(&scan, "Work").1,
            offsets(&[
                ("count", 0),
                ("team_shift", 4),
                ("steps_max", 8),
                ("slice_turns", 12),
                ("screens", 16),
                ("stretches", 20),
                ("words", 24)
            ])
        );
        assert_eq!(
            layout(&scan, "Report"),
            (40, offsets(&[("stop", 0), ("turns", 4), ("totals", 8), ("steps", 32), ("screen_gain", 36)]))
        );
        assert_eq!(
            layout(&scan, "PointTotals").1,
            offsets(&[("count", 0), ("coverage", 4), ("checksum", 8), ("value", 16)])
        );
        let long = parsed(Shader::LongForward, variant);
        let work = [
            ("first_group", 0),
            ("points_log2", 4),
            ("chunks", 8),
            ("records", 12),
            ("arguments", 16),
            ("pairs", 112),
            ("results", 160),
            ("operands", 256),
        ];
        assert_eq!(layout(&long, "Work"), (448, offsets(&work)));
        assert_eq!(layout(&long, "Field").0, 80);
        let peak = parsed(Shader::IntegerPeak, variant);
        assert_eq!(layout(&peak, "Ticket"), (8, offsets(&[("serial", 0), ("turns", 4)])));
        assert_eq!(layout(&peak, "Receipt"), (4096, offsets(&[("serial", 0), ("finished", 4)])));
        assert_eq!(layout(&peak, "Work"), (8, offsets(&[("rounds", 0), ("multiplier", 4)])));
    }
}

#[test]
fn a_screening_kernel_needs_only_its_features_and_has_the_layouts_of_the_host() {
    for kernel in ScreeningKernel::all() {
        let name = kernel.name();
        let module = parse(name, &kernel.source());
        assert_eq!(
            SpecialisedKernel::of_screening(kernel).err().map(|error| format!("{error:?}")),
            None,
            "{name}"
        );
        assert_eq!(module.entry_points[0].workgroup_size, [WORKGROUP_INVOCATIONS, 1, 1], "{name}");
        let variables = module.global_variables.iter();
        let mut bindings: Vec<u32> =
            variables.filter_map(|(_, variable)| Some(variable.binding?.binding)).collect();
        bindings.sort_unstable();
        if kernel == ScreeningKernel::Memory {
            assert_eq!(bindings, [0, 1, 2, 6, 7]);
            let sweep = [
                ("key", 0),
                ("invocations", 4),
                ("checks", 8),
                ("writes", 12),
                ("inversion", 16),
                ("struck_word", 20),
                ("mask", 24),
            ];
            assert_eq!(layout(&module, "Sweep"), (28, offsets(&sweep)));
            let damage = [("wrong_words", 0), ("wrong_bits", 4), ("first_complement", 8)];
            assert_eq!(layout(&module, "Damage"), (12, offsets(&damage)));
        } else {
            assert_eq!(bindings, [0, 1, 6, 7], "{name}");
            let work = [
                ("repeats", 0),
                ("struck_group", 4),
                ("struck_lane", 8),
                ("struck_repeat", 12),
                ("mask", 16),
                ("operands", 32),
            ];
            assert_eq!(layout(&module, "Work").1, offsets(&work), "{name}");
        }
    }
}

#[test]
fn a_generated_shader_has_no_name_from_the_statement_and_nothing_that_it_does_not_need() {
    let task = whole_task("for secret in 1..=10^12: let hidden = secret^5: hidden % 30 == secret // 7");
    for routine in scan::routines(&task, task.first..=task.last) {
        for variant in Variant::ALL {
            let shader = ScanShader::generate(&routine, variant).expect("a shader");
            for absent in ["secret", "hidden", "is_prime", "divisor_of", "mix64", " / "] {
                assert!(!shader.source().contains(absent), "{absent} in {}", shader.source());
            }
        }
    }
}

#[test]
fn the_deepest_nesting_of_long_branches_gives_a_valid_shader() {
    let nested = |depth: usize| {
        let branches =
            (0..depth).map(|k| format!("if(digit_sum(n + {k}) > 7, ")).collect::<Vec<_>>().concat();
        let task = whole_task(&format!("sum(n in 1..=10^9: {branches}sigma(n, 2){})", ", 0)".repeat(depth)));
        ScanShader::generate(&scan::routines(&task, task.first..=task.last)[0], Variant::Base)
    };
    assert!(nested(49).is_none());
    let shader = nested(48).expect("a shader");
    assert!(shader.source().matches("if take_steps").count() >= 47);
    let translate = move || {
        let kernel = SpecialisedKernel::of_source(shader.source(), &[]).expect("valid");
        kernel.to_spirv().expect("naga writes SPIR-V");
    };
    // The engine compiles on a stack of this size, and in a release naga is not optimised either.
    let compiler = std::thread::Builder::new().stack_size(8 << 20);
    compiler.spawn(translate).expect("a thread starts").join().expect("the translation succeeds");
}

#[test]
fn each_kernel_that_the_rule_promises_can_be_generated() {
    let mut longest = 0;
    for term in [
        "fib(n + K) % m",
        "(n + K)^(n + 1) % m",
        "(2^(n + K) * n * n + n - fib(n)^n) % m",
        "previous_prime(n + K)",
        "previous_prime(n % 2^63 + K)",
        "fib(n + K) % m^2 + (n + K)^n % (m * 2^9)",
        "omega(n + K) + big_omega(n - K)",
        "valuation(n + K, m)",
        "kronecker(n + K, m)",
        "iroot(n + K, 15) + iroot(n, m + K)",
        "ilog(n + K, m)",
        "digit_sum(n + K, m)",
        "max(d in digits(n + K, m): d)",
        "max(d in [K, m, n] if d > 0, k in 1..=3 with s = 0 then s + k: s + first(j in K..: j % 3 == 0))",
        "if(is_power(n + K, 15) == (n > K), numerator(n), denominator(n))",
    ] {
        for count in 1.. {
            let terms: Vec<_> =
                (1..=count).map(|k| format!("({})", term.replace('K', &k.to_string()))).collect();
            let whole = whole_task(&format!(
                "for m in 2^126..=2^126 + 1, n in -2^100..=2^125: {} > 0",
                terms.join(" + ")
            ));
            if !whole.scan().is_some_and(expression::Scan::has_kernel) {
                assert!(count > 1, "{term}");
                break;
            }
            longest = longest.max(count);
            let positions = 0..=whole.last;
            let routines = scan::routines(&ScanTask { last: 0, ..whole }, positions);
            let widest = routines.last().expect("a routine");
            let shader = ScanShader::generate(widest, Variant::Base);
            assert_eq!(shader.is_some(), !widest.is_too_wide(), "{count} of {term}");
        }
    }
    assert!(longest > 8);
}

#[test]
fn operations_on_256_bits_have_a_shader_until_the_routine_is_too_wide() {
    for (term, count_max) in [
        ("powmod(n^2 + K, m - 1, m)", 2),
        ("(n + K)^n % m", 2),
        ("fib(n + K) % m", 1),
        ("if(is_prime(m + K), 1, 0)", 4),
    ] {
        for count in [count_max, count_max + 1] {
            let terms: Vec<_> = (1..=count).map(|k| term.replace('K', &k.to_string())).collect();
            let whole =
                whole_task(&format!("for n in 1..=2^60: let m = 2^256 - n: {} > 0", terms.join(" + ")));
            let positions = 0..=whole.last;
            let routine = scan::routines(&ScanTask { last: 0, ..whole }, positions).pop().expect("a routine");
            let fits = count == count_max;
            assert_eq!(routine.is_too_wide(), !fits, "{count} of {term}");
            assert_eq!(ScanShader::generate(&routine, Variant::Base).is_some(), fits, "{count} of {term}");
        }
    }
}
