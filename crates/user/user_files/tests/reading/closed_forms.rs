//! Follows files of closed forms from the reader through every task to the verdict.

use std::{io, sync::Arc};

use arithmetic::control::Control;
use job::{
    Attachment, FileFormat, JobSpec,
    claims::{ClaimVerdict, WantedDigits},
    closed_form::ClosedForm,
    plan::{Plan, ResultAssembler},
};
use user_files::{digit_file, kinds::claim_file, local_pieces::LocalPieces};

use crate::writing::{grouped, layouts, wrapped_layouts};

pub(crate) fn digits_of(form: &str, decimals: u64) -> String {
    let form = ClosedForm::parse(form).expect(form);
    compute::closed_form::digits(&form, form.formulas()[0], decimals, &Control::default()).expect("computed")
}

/// Raises the digit at byte `at` by 3, modulo 10.
pub(crate) fn changed(text: &str, at: usize) -> String {
    format!("{}{}{}", &text[..at], (text.as_bytes()[at] - b'0' + 3) % 10, &text[at + 1..])
}

/// Returns the verdict on a file, or the reader's error. Without a constant, the file names it.
pub(crate) fn said(file: impl AsRef<[u8]>, constant: Option<&str>, keys: &str) -> String {
    let file = file.as_ref();
    let guess = || Some(digit_file::guess_constant(file)?.to_string());
    let Some(name) = constant.map(str::to_owned).or_else(guess) else {
        return "error: no constant".to_owned();
    };
    let job = format!("name = 'c'\nkind = 'digits'\n[digits]\nconstant = '{name}'\nclaim = 'file'\n{keys}");
    let spec = JobSpec::parse(&job).expect("a job");
    assert_eq!(JobSpec::parse(&spec.to_toml()).expect("a job").work, spec.work);
    let [Attachment::Formatted(_, FileFormat::Digits(claim))] = spec.attachments()[..] else {
        panic!("no claim")
    };
    let mut pieces = LocalPieces::default();
    let read = |wanted| {
        claim_file::read_from(file, WantedDigits { is_guessed: constant.is_none(), ..wanted }, &mut pieces)
    };
    let manifest = match claim_file::describe(claim, &claim_file::probe, read) {
        Ok(manifest) => manifest,
        Err(error) => return format!("error: {error}"),
    };
    let plan = Plan::new(&spec, Some(manifest.into())).expect("a plan");
    let control = Control::default();
    control.set_pieces(Arc::new(pieces));
    let mut assembler = ResultAssembler::new(&plan);
    for task in (0..plan.tasks()).filter_map(|index| plan.task(index)) {
        let outcome = compute::engine::run_on_cpu(&task, task.formulas()[0], &control);
        assembler.push(outcome.ok().as_ref(), &mut io::sink()).expect("written");
    }
    ClaimVerdict::of(&*assembler.assessment().expect("an assessment")).expect("a verdict").to_string()
}

/// Checks that each verdict begins with the first of the parts that `…` separates, and has the others. An empty constant is
/// left to the file.
pub(crate) fn assert_verdicts<'a>(cases: impl IntoIterator<Item = (&'a str, impl AsRef<[u8]>, &'a str)>) {
    let mut failures = Vec::new();
    for (constant, file, parts) in cases {
        let said = said(&file, Some(constant).filter(|it| !it.is_empty()), "");
        let mut each = parts.split('…');
        if !each.next().is_some_and(|first| said.starts_with(first)) || !each.all(|part| said.contains(part))
        {
            let file = String::from_utf8_lossy(file.as_ref());
            failures.push(format!("{constant}: {file:.200}\n  expected {parts}\n  found    {said:.400}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn values_of_any_sign_and_size_are_right_until_one_digit_or_the_sign_changes() {
    let forms = [
        "exp(pi)",
        "ln(ln(2))",
        "exp(1000)",
        "-exp(50)",
        "exp(-1000)",
        "pi/180",
        "1/8",
        "-1/3",
        "2^100",
        "pi/10",
        "pi - 3",
        "4*atan(1)",
        "1 - exp(-100)",
    ];
    let mut cases = Vec::new();
    for form in forms {
        let text = digits_of(form, 500);
        let point = text.find('.').expect("a point");
        let negated = text.strip_prefix('-').map_or_else(|| format!("-{text}"), str::to_owned);
        cases.extend([
            (form, negated, "wrong: …minus sign"),
            (form, changed(&text, usize::from(text.starts_with('-'))), "wrong: "),
            (form, changed(&text, point - 1), "wrong: "),
            (form, text.replace('.', "7."), "wrong: "),
            (form, changed(&text, point + 1), "wrong: "),
            (form, changed(&text, point + 480), "wrong: the first wrong decimal is 480"),
            (
                form,
                format!("x = {}{}\ntook 3.25 s", &text[..=point], grouped(&text[point + 1..], 50, "\n")),
                "right: …decimal 500",
            ),
            (form, text, "right: …decimal 500"),
        ]);
    }
    assert_verdicts(cases);
}

#[test]
fn a_closed_form_is_read_in_every_layout() {
    let text = digits_of("2*pi", 163);
    let wrapped = wrapped_layouts("6", &text[2..]).into_iter().map(|(name, text)| (name, text.into_bytes()));
    let files = layouts("6", &text[2..]).into_iter().chain(wrapped);
    assert_verdicts(files.map(|(_, file)| ("2*pi", file, "right: …decimal 163")));
}

#[test]
fn a_long_integer_part_may_be_wrapped_or_grouped_and_have_few_decimals() {
    let mut cases = Vec::new();
    for form in ["exp(10)", "exp(30)", "-exp(50)", "exp(161)", "exp(1000)"] {
        for decimals in [1, 3, 12] {
            let text = digits_of(form, decimals);
            cases.extend([
                (form, changed(&text, 2), "wrong: "),
                (form, changed(&text, text.len() - 1), "wrong: "),
                (form, format!("x = {text}"), "right: "),
                (form, text, "right: "),
            ]);
        }
        let text = digits_of(form, 300);
        for (width, separator) in [(68, "\\\n"), (70, "\n"), (20, "\r\n"), (10, " ")] {
            cases.extend([
                (form, grouped(&text, width, separator), "right: the file…decimal 300"),
                (form, grouped(&changed(&text, 2), width, separator), "wrong: "),
                (
                    form,
                    grouped(&changed(&text, text.len() - 101), width, separator),
                    "wrong: …decimal is 200",
                ),
            ]);
        }
    }
    assert_verdicts(cases);
    assert_verdicts([
        ("exp(pi * sqrt(163))", "262,537,412,640,768,743.99999999999925007", "right: "),
        ("exp(pi * sqrt(163))", "-262,537,412,640,768,743.99999999999925007", "wrong: …minus sign"),
        ("exp(pi * sqrt(163))", "1,262,537,412,640,768,743.99999999999925007", "wrong: "),
        ("exp(pi)", "2,3.14069263277926900572", "wrong: "),
        ("exp(pi)", "threads: 2\n3.14069263277926900572", "wrong: "),
        ("exp(pi)", "Gelfond–23.14069263277926900572", "right: "),
        ("exp(30)", "12:00:01 106864745\n81524.46214699046865074140", "right: "),
        ("exp(-100)", &format!("0.\n{}", grouped(&digits_of("exp(-100)", 200)[2..], 50, "\n")), "right: "),
        ("exp(-100)", &format!("0.\n0{}", &digits_of("exp(-100)", 200)[2..]), "wrong: "),
        ("-exp(pi)", "-23\n.14069263277926900572", "right: "),
        ("exp(pi)", &format!("23.14069263277926900572\n\ntime\n{}", "1234.567\n".repeat(20_001)), "right: "),
        ("exp(10)", "22 026.4657948067165169579", "right: "),
        ("-exp(pi)", "<p>&minus;23.14069263277926900572</p>", "right: "),
        ("-exp(pi)", "–23.14069263277926900572", "right: "),
        ("exp(pi)", "<p>&minus;23.14069263277926900572</p>", "wrong: …minus sign"),
    ]);
}

#[test]
fn the_value_decides_and_not_the_spelling() {
    assert_verdicts([
        ("1/8", "0.125", "right: "),
        ("1/8", "1.25e-1", "right: "),
        ("1/8", "0.126", "wrong: "),
        ("-1/8", "-0.125\n", "right: "),
        ("-1/8", "0.125", "wrong: "),
        ("1/3", "3.3333333333333333333e-01", "right: "),
        ("1/3", "3.3333333333333333333", "wrong: "),
        ("exp(pi)", "23.14", "right: "),
        ("exp(pi)", "2.3140692632779269e1", "right: "),
        ("exp(pi)", "2.3140692632779269e2", "wrong: the point or the exponent is off"),
        ("exp(pi)", ".140692632779269005729", "wrong: "),
        ("exp(pi)", "140692632779269005729", "right: …not checked: the sign and the integer part"),
        ("exp(1000)", "1.9700711140170469938888793522e434", "right: …/10^434"),
        ("exp(1000)", "1.9700711140170469938888793522 E434", "right: "),
        ("exp(1000)", "1.9700711140170469938888793522e+433", "wrong: "),
        ("exp(1000)", "1.9700711140170469938888793522", "wrong: "),
        ("exp(1000)", "[1.9700711140170469938888793599e+434 +/- 1e+400]", "wrong: "),
        ("exp(1000)", "[1.9700711140170469938888793599e+434 +/- 1e+410]", "right: "),
        ("exp(-1000)", "5.0759588975494567652918094795e-435", "right: …decimal 463"),
        ("exp(-1000)", "5.0759588975494567652918094795e-436", "wrong: "),
        ("exp(-1000)", "5.0759588975494560000000000000`22*^-435", "wrong: "),
        ("-exp(-1000)", "-0.000", "right: "),
        ("2^100", "1267650600228229401496703205376", "right: "),
        ("2^100", "126765060022822940149670320537", "wrong: "),
        ("100 - exp(-100)", "100.0000000000", "right: …rounded"),
        ("2*pi", "6.487ed5110b4611a62633145c06e0e689", "right: …hexadecimal"),
        ("2*pi", "6.487ed5110b4611a62633145c16e0e689", "wrong: …hexadecimal digit is 25"),
        ("2*pi", "place,digits\n10,2831853071\n50,3879875021", "right: every spot check"),
        ("2*pi", "place,digits\n10,2831853071\n50,3879875022", "wrong: "),
        ("2*pi", "3.14159265358979323846", "wrong: …begins like pi"),
        ("pi", "-3.14159265358979323846", "wrong: …minus sign"),
        ("ln(3 - pi)", "1.234", "error: cannot be compared with its constant"),
    ]);
}

#[test]
fn decimals_beyond_the_head_are_compared_unless_the_constant_cannot_have_so_many() {
    let text = digits_of("-2*pi", 11_000);
    assert_verdicts([
        ("-2*pi", changed(&text, 10_902), "wrong: the first wrong decimal is 10,900"),
        ("zeta(1/2)", text.clone(), "error: cannot be compared with its constant"),
        ("-2*pi", text, "right: …decimal 11,000"),
    ]);
}

#[test]
fn a_claim_takes_a_second_formula_only_if_it_is_equal() {
    let with = |equals: &str| said("0.69314718055994530941", Some("log(2)"), &format!("equals = '{equals}'"));
    assert!(with("ln(4)/2").starts_with("right: "), "{}", with("ln(4)/2"));
    assert!(with("ln(5)/2").starts_with("error: "));
}
