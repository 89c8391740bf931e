//! Tests how the parser reads `let`, functions, `if`, reducers and iteration, and that the basic grammar keeps its
//! meaning beside them.

use expression::{
    Dialect, ErrorKind, Expression, Form, Function, Header, LogicFormula, PostfixStep, Reducer, Statement,
    Values,
    limits::{BOUND_NAMES_MAX, EXPRESSION_BYTES_MAX, EXPRESSION_DEPTH_MAX, RADIX_LITERAL_BITS_MAX},
    parse, parse_basic, parse_body, parse_in, parse_scan, parse_value,
};
use proptest::prelude::*;

/// Formats an expression in postfix order, with `$N` for slot N.
fn shown(expression: &Expression) -> String {
    match expression.formulas().last() {
        None => steps(expression.steps()),
        Some(root) => formula(expression, *root),
    }
}

fn formula(expression: &Expression, node: LogicFormula) -> String {
    let term = |term| steps(expression.term(term));
    let earlier = |index: u32| formula(expression, expression.formulas()[index as usize]);
    match node {
        LogicFormula::Compare { operator, left, right } => {
            format!("{} {} {operator:?}", term(left), term(right))
        }
        LogicFormula::IsPrime(argument) => format!("{} is_prime", term(argument)),
        LogicFormula::IsSquare(argument) => format!("{} is_square", term(argument)),
        LogicFormula::IsPower(arguments) => format!("{} is_power", term(arguments)),
        LogicFormula::Equivalent(left, right) => format!("{} {} iff", earlier(left), earlier(right)),
        LogicFormula::Form(form) => format!("{}?", term(form)),
        LogicFormula::Not(operand) => format!("{} not", earlier(operand)),
        LogicFormula::And(left, right) => format!("{} {} and", earlier(left), earlier(right)),
        LogicFormula::Or(left, right) => format!("{} {} or", earlier(left), earlier(right)),
    }
}

fn steps(steps: &[PostfixStep]) -> String {
    let step = |step: &PostfixStep| match step {
        PostfixStep::Integer(value) => value.to_string(),
        PostfixStep::Number(number) => format!("{}e{}", number.digits, number.exponent),
        PostfixStep::Constant(constant) => constant.name().to_owned(),
        PostfixStep::Variable(slot) => format!("${}", slot.0),
        PostfixStep::Negate => "neg".to_owned(),
        PostfixStep::Binary(operator) => operator.symbol().to_owned(),
        PostfixStep::Call(function) => function.name().to_owned(),
        PostfixStep::Form(inner) => form(inner),
    };
    steps.iter().map(step).collect::<Vec<_>>().join(" ")
}

fn list(parts: &[&Expression]) -> String {
    parts.iter().map(|part| shown(part)).collect::<Vec<_>>().join("; ")
}

fn form(form: &Form) -> String {
    match form {
        Form::Let { value, body } => format!("let[{}]", list(&[value, body])),
        Form::Apply { captured, arguments, body } => {
            format!("call{captured}[{} => {}]", list(&Vec::from_iter(arguments)), shown(body))
        }
        Form::If { condition, then, otherwise } => format!("if[{}]", list(&[condition, then, otherwise])),
        Form::Reduce { reducer, header: ranges, body } => {
            format!("{}[{}: {}]", reducer.name(), header(ranges), shown(body))
        }
        Form::Limit(limit) => {
            let first = limit.first.as_ref().map_or_default(shown);
            let end = limit.end.as_ref().map_or_default(shown);
            let dots = if limit.includes_end { "..=" } else { ".." };
            format!("limit {}[{first}{dots}{end}: {}]", limit.kind.name(), shown(&limit.body))
        }
        Form::Hypergeometric { upper, lower, argument } => format!(
            "hypergeometric[{}][{}][{}]",
            list(&Vec::from_iter(upper)),
            list(&Vec::from_iter(lower)),
            shown(argument)
        ),
        Form::Remainder { dividend, divisor } => format!("remainder[{}]", list(&[dividend, divisor])),
        Form::Iterate { result, start, condition, next } => {
            format!("{}[{}]", result.name(), list(&[start, condition, next]))
        }
    }
}

fn header(header: &Header) -> String {
    let ranges = header.variables.iter().map(|variable| {
        let guard = variable.guard.as_ref().map_or_default(|guard| format!("if {}, ", shown(guard)));
        let parts = list(&variable.values.parts());
        guard
            + &match &variable.values {
                Values::Range { first, end, includes_end } => {
                    format!("{}..{}{}", shown(first), if *includes_end { "=" } else { "" }, shown(end))
                }
                Values::Open { .. } => format!("{parts}.."),
                Values::Divisors(_) => format!("divisors[{parts}]"),
                Values::PrimeFactors(_) => format!("prime_factors[{parts}]"),
                Values::Digits { .. } => format!("digits[{parts}]"),
                Values::List(_) => format!("[{parts}]"),
            }
    });
    let filter = header.filter.iter().map(|filter| format!("if {}", shown(filter)));
    let recurrence = header.recurrence.iter().map(|recurrence| {
        format!(
            "with {} then {}",
            list(&Vec::from_iter(&recurrence.starts)),
            list(&Vec::from_iter(&recurrence.nexts))
        )
    });
    ranges.chain(filter).chain(recurrence).collect::<Vec<_>>().join(", ")
}

pub(crate) fn parsed(text: &str) -> String {
    parsed_in(text, Dialect::default())
}

pub(crate) fn parsed_in(text: &str, dialect: Dialect) -> String {
    match parse_in(text, dialect).unwrap_or_else(|error| panic!("{text}: {error}")) {
        Statement::Plain(expression) => shown(&expression),
        Statement::Range(range) => format!("range: {}", shown(&range.body)),
        Statement::Scan(scan) => {
            let constants: Vec<String> = scan.constants.iter().map(shown).collect();
            format!("{constants:?} {:?} {}: {}", scan.goal, header(&scan.header), shown(&scan.body))
        }
    }
}

#[test]
fn each_variable_takes_the_next_slot() {
    for (text, expected) in [
        ("sum(k in 1..=9: k^3)", "sum[1..=9: $0 3 ^]"),
        (
            "1 + product(a in 1..9, b in a..9 if a < b: b) * 2",
            "1 product[1..9, $0..9, if $0 $1 Less: $1] 2 * +",
        ),
        (
            "sum(k in 1..9: sum(k in 1..k: k)) + sum(j in 1..9: j)",
            "sum[1..9: sum[1..$0: $1]] sum[1..9: $0] +",
        ),
        ("not all(k in 1..9: is_square(k)) or 1 < 2", "all[1..9: $0 is_square]? not 1 2 Less or"),
        (
            "0 < count(k in 1..9: k > 2) < 9",
            "0 count[1..9: $0 2 Greater] Less count[1..9: $0 2 Greater] 9 Less and",
        ),
        ("min(k in 1..9: max(k, 2, 3))", "min[1..9: $0 2 max 3 max]"),
        ("let inner = 2: min(inner, 3)", "let[2; $0 3 min]"),
        ("let x = 1: let x = x + 1: x == 2", "let[1; let[$0 1 +; $1 2 Equal]?]?"),
        ("2 * let x = 1: x + 1", "2 let[1; $0 1 +] *"),
        ("(let x = 1: x) + (let y = 2: y)", "let[1; $0] let[2; $0] +"),
        ("let x = let y = 2: y: x", "let[let[2; $0]; $0]"),
        (
            "let c = 5: let f(a, b) = a - b + c: let d = 6: f(d, c)",
            "let[5; let[6; call1[$1; $0 => $1 $2 - $0 +]]]",
        ),
        ("let odd(n) = n % 2 == 1: odd(3) and 1 < 2", "call0[3 => $0 2 % 1 Equal]? 1 2 Less and"),
        ("let f(n) = n: let f(n) = 2 * f(n): f(1)", "call0[1 => 2 call0[$0 => $0] *]"),
        ("3 * (let f(n) = n: f(1) + 2)", "3 call0[1 => $0] 2 + *"),
        ("if(1 < 2, 3, 4) + 5", "if[1 2 Less; 3; 4] 5 +"),
        ("if(1 < 2, is_prime(3), 4 > 5)", "if[1 2 Less; 3 is_prime; 4 5 Greater]?"),
        ("let x = 9: steps(x = x, x > 1, x - 1)", "let[9; steps[$0; $1 1 Greater; $1 1 -]]"),
        ("iterate(x=1,x<9,2*x)", "iterate[1; $0 9 Less; 2 $0 *]"),
        ("sigma(6) + sigma(6, 2)", "6 1 sigma 6 2 sigma +"),
        ("let m = 7: find a in 1..m, b in a..m: a == b", "[\"7\"] Find 1..$0, $1..$0: $1 $2 Equal"),
        ("for n in 1..9 if (n > 2): n > 0", "[] Holds 1..9, if $0 2 Greater: $0 0 Greater"),
    ] {
        assert_eq!(parsed(text), expected, "{text}");
    }
}

#[test]
fn an_early_filter_sees_only_the_variables_before_it() {
    assert_eq!(
        parsed_in(
            "let b = 3: count(a in 1..9 if exists(k in 1..b: k == a), b in 1..9 if b > a: a < b)",
            Dialect::Forms
        ),
        "let[3; count[1..9, 1..9, if call2[ => exists[1..$0: $2 $1 Equal]?]? call3[ => $2 $1 Greater]? and: $1 $2 Less]]"
    );
}

#[test]
fn every_function_parses_under_its_name() {
    for function in Function::ALL {
        let text = format!("{}({})", function.name(), vec!["2"; function.arity()].join(", "));
        let Ok(Statement::Plain(expression)) = parse(&text) else { panic!("{text}") };
        assert_eq!(expression.steps().last(), Some(&PostfixStep::Call(function)), "{text}");
    }
}

#[test]
fn a_variable_may_have_the_name_of_any_word_that_the_basic_grammar_lacks() {
    let functions = Function::ALL
        .into_iter()
        .skip_while(|function| *function != Function::Totient)
        .filter(|function| *function != Function::HurwitzZeta);
    let others = [
        "if",
        "let",
        "find",
        "iterate",
        "steps",
        "is_square",
        "is_power",
        "with",
        "then",
        "digits",
        "divisors",
        "prime_factors",
        "i",
        "integral",
        "hypergeometric",
    ];
    for name in functions.map(Function::name).chain(Reducer::ALL.map(Reducer::name)).chain(others) {
        let body = format!("{name} * ({name} + 1) % 2 == 0 and not {name} < 0");
        let text = format!("for {name} in 1..=9: {body}");
        assert_eq!(parsed(&text), "range: $0 $0 1 + * 2 % 0 Equal $0 0 Less not and", "{text}");
        assert_eq!(parse_basic(&text), parse(&text));
        assert!(parse_body(&body, name).is_ok(), "{body}");
        // The type error comes before the parenthesis is seen, and workers have voted on it.
        let error = parse(&format!("for {name} in 1..=9: 1 < 2 and {name}(2)")).expect_err(name);
        assert_eq!(error.kind, ErrorKind::Type, "{name}");
    }
}

#[test]
fn the_basic_grammar_has_nothing_else() {
    for value in
        ["0x10", "0b1", "min(1, 2)", "isqrt(4)", "if(1 < 2, 1, 2)", "sum(j in 1..2: j)", "(let j = 1: j)"]
    {
        assert!(parse(value).is_ok(), "{value}");
        for error in [parse_basic(value).err(), parse_value(value, "k").err(), parse_body(value, "k").err()] {
            assert_eq!(error.map(|error| error.kind), Some(ErrorKind::Syntax), "{value}");
        }
    }
    for text in [
        "find n in 1..9: n > 0",
        "for n in 1..9 if n > 0: n > 0",
        "for n in 1..9, m in 1..9: n > 0",
        "for n in 1..10/2: n > 0",
        "for n in 1..3!: n > 0",
        "for n in 1..pi: n > 0",
        "for n in 2^-1..5: n > 0",
        "for n in 1..0xF: n > 0",
        "for n in 1..9: is_square(n)",
        "let f(n) = n: for n in 1..9: n > 0",
    ] {
        assert!(matches!(parse(text), Ok(Statement::Scan(_))), "{text}");
        assert_eq!(parse_basic(text).expect_err(text).kind, ErrorKind::Syntax, "{text}");
    }
}

#[test]
fn a_faulty_form_is_rejected_with_a_reason() {
    let names = |count: usize, suffix: &str| {
        (0..count).map(|at| format!("v{at}{suffix}")).collect::<Vec<_>>().join(", ")
    };
    let header = |count: usize| format!("for {}: 1 < 2", names(count, " in 1..3"));
    let function = |count: usize| format!("let f({}) = 1: 1", names(count, ""));
    let hexadecimal = |digits: usize| format!("0x{}", "F".repeat(digits));
    for text in [header(BOUND_NAMES_MAX), function(BOUND_NAMES_MAX), hexadecimal(RADIX_LITERAL_BITS_MAX / 4)]
    {
        assert!(parse(&text).is_ok(), "{text}");
    }
    for (text, part) in [
        (header(BOUND_NAMES_MAX + 1).as_str(), "more than the limit of 16 variables"),
        (&function(BOUND_NAMES_MAX + 1), "more than the limit of 16 parameters"),
        (&hexadecimal(RADIX_LITERAL_BITS_MAX / 4 + 1), "16388 bits, more than the limit of 16384"),
        ("let f(n) = n * f(n - 1): f(3)", "`f` cannot call itself"),
        ("let f(n) = n: f(1, 2)", "`f` takes one argument, found 2"),
        ("let f(n) = n: f", "expected `(` after `f`"),
        ("let f(n, n) = n: 1", "`n` is named twice"),
        ("let f() = 1: 1", "expected the name of a variable"),
        ("let x = 3", "as in `let x = 3: x^2`"),
        ("let x == 3: x", "expected `=` only once"),
        ("let e = 3: e", "`e` already has a meaning"),
        ("let if = 3: 1", "`if` already has a meaning"),
        ("(let x = 3: x) + x", "`x` is no known"),
        ("sum(k in 1..k: k)", "`k` is no known"),
        ("sum(k in 1..9: k) + k", "`k` is no known"),
        ("steps(x = x, x > 1, x)", "`x` is no known"),
        ("for a in 1..9 if b > 0, b in 1..9: a > 0", "`b` is no known"),
        ("for a in 1..9, a in 1..9: a > 0", "`a` is named twice"),
        ("for a in 1..9, b in 4..4: a > 0", "from 4 to 4 holds no value"),
        ("let m = 3: find n in m..=2: n > 0", "from 3 to 2 holds no value"),
        ("let m = 2^127: find n in -m..1: n > 0", "must lie between -2^127"),
        ("1 + find n in 1..9: n > 0", "`find` may only stand at the start"),
        ("sum(k in 1..9, k^2)", "write `:` before the body"),
        ("if(1 < 2, 3)", "as in `if(n < 0, -n, n)`"),
        ("steps(27, 1 < 2, 3)", "as in `steps(x = 100, x > 1, x // 2)`"),
        ("min(1)", "two arguments or more"),
        ("sigma(1, 2, 3)", "one argument or two"),
        ("0xFG", "in base 16"),
        ("0b12", "in base 2"),
        ("0xF.8", "in base 16"),
        ("0xF_", "in base 16"),
    ] {
        let error = parse(text).expect_err(text);
        assert!(error.kind == ErrorKind::Syntax && error.message.contains(part), "{text}: {error}");
    }
}

#[test]
fn each_part_of_a_form_has_its_type() {
    for text in [
        "sum(k in 1..9: k > 0)",
        "count(k in 1..9: k)",
        "count(k in 1..9 if k: k > 0)",
        "sum(k in 1..(1 < 2): k)",
        "exists(k in 1..9: k > 0) + 1",
        "find n in 1..9: n",
        "let x = 1 < 2: x",
        "let f(n) = n: f(1 < 2)",
        "let f(n) = n > 0: f(1) < 2",
        "(let f(n) = n: 1 < 2) < 3",
        "if(1, 2, 3)",
        "if(1 < 2, 2, 3 < 4)",
        "if(1 < 2, 2 < 3, 4)",
        "steps(x = 1 < 2, x > 1, x)",
        "steps(x = 1, x, x)",
        "iterate(x = 1, x > 1, x > 1)",
    ] {
        assert_eq!(parse(text).expect_err(text).kind, ErrorKind::Type, "{text}");
    }
}

#[test]
fn a_long_hexadecimal_number_has_its_decimal_digits() {
    let digits = "115792089237316195423570985008687907853269984665640564039457584007913129639936";
    assert_eq!(parsed(&format!("0x1{}", "0".repeat(64))), format!("{digits}e0"));
    assert_eq!(parsed("0xE+1 + 0X00_ff * 0B1_1"), "14 1 + 255 3 * +");
    assert_eq!(parsed("sum(k in 0x1..0xA: k)"), "sum[1..10: $0]");
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn a_number_is_the_same_in_each_base(value in any::<u128>(), shift in 0_u32..128) {
        let value = value >> shift;
        prop_assert_eq!(parse(&format!("{value:#x}")), parse(&value.to_string()));
        prop_assert_eq!(parse(&format!("{value:#b}")), parse(&value.to_string()));
    }
}

/// Runs `test` on the usual stack of a thread, which must do even without optimisation, as in `make demo`.
fn on_a_usual_stack(test: impl FnOnce() + Send + 'static) {
    std::thread::Builder::new().stack_size(2 << 20).spawn(test).unwrap().join().unwrap();
}

/// Parses `text` and walks the result in every way.
fn walk(text: &str) {
    let statement = parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    assert!(format!("{:?}", statement.clone()).len() < 1000 * text.len());
    assert!(statement.expressions().len() <= text.len());
    let _ = parse_scan(text, Dialect::default()).expect("it has parsed").map(|scan| scan.has_kernel());
}

#[test]
fn forms_of_every_kind_stop_at_the_depth_limit() {
    on_a_usual_stack(|| {
        for (open, close, levels) in [
            ("let x=1:", "", 1),
            ("let f(x)=1:", "", 1),
            ("let x=", ":1", 1),
            ("let f(x)=", ":1", 1),
            ("1+1*if(1<2,1,", ")", 1),
            ("if(1<2 or 1<2 and 1<1+1*", ",1,1)", 1),
            ("sum(k in 1..2:", ")", 2),
            ("sum(k in 1..", ":k)", 2),
            ("sum(k in 1..2,j in 1..2:", ")", 3),
            ("steps(x=1,x<1,", ")", 2),
            ("integral(x in 0..1:", ")", 2),
            ("sum(k in ", "..:k)", 2),
            ("product(k in .. if k>0:", ")", 3),
            ("hypergeometric([", "],[],1)", 2),
        ] {
            let nested = |count: usize| format!("{}1{}", open.repeat(count), close.repeat(count));
            let fits = EXPRESSION_DEPTH_MAX / levels;
            walk(&nested(fits));
            for count in [fits + 1, (EXPRESSION_BYTES_MAX - 1) / (open.len() + close.len())] {
                assert_eq!(parse(&nested(count)).expect_err(open).kind, ErrorKind::Depth, "{open}");
            }
        }
        for form in [
            "let f(x)=",
            "let x=",
            "if(",
            "f(",
            "sum(k in ",
            "sum(k in 1..2 if ",
            "steps(x=",
            "integral(x in ",
            "hypergeometric([",
        ] {
            let text =
                format!("let f(x)=1:{}", format!("1<2 or 1<2 and 1<1+1*{form}").repeat(EXPRESSION_DEPTH_MAX));
            assert_eq!(parse(&text).expect_err(form).kind, ErrorKind::Depth, "{form}");
        }
    });
}

#[test]
fn nesting_counts_through_called_functions() {
    let nested =
        |inner: &str, levels: usize| format!("{}{inner}{}", "abs(".repeat(levels), ")".repeat(levels));
    let text = |levels: usize| {
        format!(
            "let f(n) = {}: let g(n) = {}: {}",
            nested("n", 50),
            nested("f(n)", 50),
            nested("g(1)", levels)
        )
    };
    // Two definitions, two calls and 100 levels within them leave 24.
    walk(&text(24));
    assert_eq!(parse(&text(25)).expect_err("too deep").kind, ErrorKind::Depth);
}

#[test]
fn functions_that_call_each_other_twice_are_walked_quickly() {
    let doubling = (1..=60)
        .map(|at| format!("let f{at}(n) = f{0}(n) + f{0}(n + 1): ", at - 1))
        .collect::<Vec<_>>()
        .concat();
    for statement in ["f60(1)", "sum(k in 1..10^9: f60(k))", "let c = f60(1): for k in 1..c: f60(k) > log(c)"]
    {
        let text = format!("let f0(n) = n: {doubling}{statement}");
        walk(&text);
        assert!(expression::typed::notes(&text).count() <= 1);
    }
}
