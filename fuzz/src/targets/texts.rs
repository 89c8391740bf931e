//! Fuzzes the parsers of user text (job files, expressions, expression files, tokens and names) and of JSON
//! output.

use std::{io, sync::Arc};

use data_encoding::BASE32_NOPAD;
use expression::{self, Expression, ParseError, Statement, typed};
use job::{
    JobFileErrors, JobSpec,
    digits::Constant,
    hex_digits::{HexConstant, HexFormula},
    plan::{Plan, ResultAssembler},
};
use record::report::JobReport;
use wire::{
    digest::{Digest, Domain},
    head::SignedHead,
    identity::NodeId,
    ids::JobId,
    limits::{FILE_ERRORS_MAX, TEXT_BYTES_MAX},
    merkle::MerkleTree,
    token::{Role, Token},
};

use super::{FuzzResult, FuzzTarget, MemoryBound, ROUND_TRIP, classify, encoded, refused, seeds};

pub(super) const JOB_FILES: FuzzTarget = FuzzTarget {
    name: "job_files",
    read: |bytes| job_file(&String::from_utf8_lossy(bytes)),
    seeds: || texts(&seeds::texts::JOBS),
    memory: MemoryBound::TOML.and(MemoryBound::EXPRESSION).and(MemoryBound::TEXT),
};
pub(super) const EXPRESSIONS: FuzzTarget = FuzzTarget {
    name: "expressions",
    read: |bytes| statement(&String::from_utf8_lossy(bytes)),
    seeds: || texts(&seeds::texts::EXPRESSIONS),
    memory: MemoryBound::EXPRESSION.and(MemoryBound::TEXT),
};
pub(super) const RANGE_BODIES: FuzzTarget = FuzzTarget {
    name: "range_bodies",
    read: |bytes| body(&String::from_utf8_lossy(bytes)),
    seeds: || texts(&seeds::texts::BODIES),
    memory: MemoryBound::EXPRESSION.and(MemoryBound::TEXT),
};
pub(super) const EXPRESSION_FILES: FuzzTarget = FuzzTarget {
    name: "expression_files",
    read: |bytes| expression_file(&String::from_utf8_lossy(bytes)),
    seeds: || texts(&[seeds::texts::LINES, include_str!("../../../jobs/expressions.txt")]),
    memory: MemoryBound::EXPRESSION.and(MemoryBound::TEXT),
};
pub(super) const CLAIM_MANIFESTS: FuzzTarget = FuzzTarget {
    name: "claim_manifests",
    read: |bytes| claim_manifest(&String::from_utf8_lossy(bytes)),
    seeds: manifest_seeds,
    memory: MemoryBound::TOML.and(MemoryBound::TEXT),
};
pub(super) const TOKENS: FuzzTarget = FuzzTarget {
    name: "tokens",
    read: |bytes| token(&String::from_utf8_lossy(bytes)),
    seeds: token_seeds,
    memory: ROUND_TRIP.and(MemoryBound::TEXT),
};
pub(super) const TOKEN_CONTENTS: FuzzTarget = FuzzTarget {
    name: "token_contents",
    read: |bytes| token(&token_text(bytes)),
    seeds: || encoded(&tokens()),
    memory: ROUND_TRIP.and(MemoryBound::TEXT),
};
pub(super) const NAMES: FuzzTarget = FuzzTarget {
    name: "names",
    read: |bytes| name(&String::from_utf8_lossy(bytes)),
    seeds: || texts(&seeds::texts::NAMES),
    memory: MemoryBound::TEXT,
};
pub(super) const REPORTS: FuzzTarget = FuzzTarget {
    name: "reports",
    read: |bytes| classify(&serde_json::from_slice::<JobReport>(bytes)),
    seeds: || serde_json::to_vec(&seeds::texts::report()).into_iter().collect(),
    memory: ROUND_TRIP.and(MemoryBound::TEXT),
};
pub(super) const PRINTED_HEADS: FuzzTarget = FuzzTarget {
    name: "printed_heads",
    read: |bytes| classify(&serde_json::from_slice::<SignedHead>(bytes)),
    seeds: || serde_json::to_vec(&seeds::records::head(&MerkleTree::new([vec![1]]))).into_iter().collect(),
    memory: MemoryBound::TEXT,
};

fn texts(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// A valid job must round-trip through TOML. An invalid one must have a bounded number of errors.
fn job_file(text: &str) -> FuzzResult {
    match JobSpec::parse(text) {
        Ok(spec) => {
            let names_a_file = !spec.attachments().is_empty();
            assert!(names_a_file || Plan::new(&spec, None).is_ok(), "a job without a plan: {spec:?}");
            assert_eq!(JobSpec::parse(&spec.to_toml()), Ok(spec), "a job changed in a round trip");
            FuzzResult::Valid
        }
        Err(errors) => check_file_errors(&errors),
    }
}

fn check_file_errors(errors: &JobFileErrors) -> FuzzResult {
    let count = errors.errors().len();
    assert!((1..=FILE_ERRORS_MAX).contains(&count), "{count} errors are shown");
    let shown = errors.render("a folder/job.toml");
    assert!(!shown.chars().any(|character| character.is_control() && character != '\n'), "{shown:?}");
    refused(errors)
}

fn statement(text: &str) -> FuzzResult {
    let plain = typed::normalize(text);
    let _ = typed::notes(&plain).count();
    if let Some(ambiguity) = typed::find_ambiguity(&plain) {
        check_parse_error(&ambiguity, &plain);
    }
    match expression::parse(text) {
        Ok(Statement::Plain(expression)) => check_stack(&expression),
        Ok(Statement::Scan(scan)) => check_stack(&scan.body),
        Ok(Statement::Range(range)) => {
            assert!(range.first <= range.last, "{} to {}", range.first, range.last);
            let body = &text[range.body_span.clone()];
            let reread = expression::parse_body(body, &range.variable);
            assert_eq!(reread.as_ref(), Ok(&range.body), "a body parses differently on its own: {body:?}");
            check_stack(&range.body)
        }
        Err(error) => check_parse_error(&error, text),
    }
}

fn body(text: &str) -> FuzzResult {
    match expression::parse_body(text, "n") {
        Ok(expression) => {
            let _ = expression.has_kernel();
            check_stack(&expression)
        }
        Err(error) => check_parse_error(&error, text),
    }
}

/// Checks that the steps of a value without calls never underflow the stack and leave exactly one value.
fn check_stack(expression: &Expression) -> FuzzResult {
    use expression::PostfixStep;
    let depth = |steps: &[PostfixStep]| {
        steps.iter().try_fold(0_usize, |depth, step| match step {
            PostfixStep::Integer(_)
            | PostfixStep::Number(_)
            | PostfixStep::Constant(_)
            | PostfixStep::Form(_)
            | PostfixStep::Variable(_) => Some(depth + 1),
            PostfixStep::Negate => (depth >= 1).then_some(depth),
            PostfixStep::Binary(_) => (depth >= 2).then(|| depth - 1),
            PostfixStep::Call(_) => Some(depth),
        })
    };
    let has_calls = expression.steps().iter().any(|step| matches!(step, PostfixStep::Call(_)));
    if expression.is_value() && !has_calls {
        assert_eq!(depth(expression.steps()), Some(1), "{expression:?}");
    }
    FuzzResult::Valid
}

/// Checks that the error has a well-formed span and renders within its bounds.
fn check_parse_error(error: &ParseError, text: &str) -> FuzzResult {
    let span = &error.span;
    assert!(span.start <= span.end, "{span:?}");
    assert!(error.message.len() <= TEXT_BYTES_MAX, "a message of {} bytes", error.message.len());
    let shown = error.render(text);
    assert_eq!(shown.lines().count(), 4, "{shown:?}");
    refused(error)
}

/// Plans an expression file and checks that its first, middle and last task exist.
fn expression_file(text: &str) -> FuzzResult {
    let Ok(spec) = JobSpec::parse(seeds::texts::SMALL_JOB) else { return FuzzResult::Refused };
    let plan = match Plan::new(&spec, Some(Arc::from(text))) {
        Ok(plan) => plan,
        Err(errors) => return check_file_errors(&errors),
    };
    let tasks = plan.tasks();
    let answers = ResultAssembler::new(&plan).finish(&mut io::sink());
    assert!(tasks >= 1 && answers.is_ok_and(|counts| counts.total() >= 1));
    for index in [0, tasks / 2, tasks - 1] {
        assert!(plan.task(index).is_some() && !plan.summary(index).is_empty(), "task {index} of {tasks}");
    }
    assert!(plan.task(tasks).is_none() && plan.task(u64::MAX).is_none());
    FuzzResult::Valid
}

fn manifest_seeds() -> Vec<Vec<u8>> {
    let run = |count: usize| {
        let head = "1".repeat(count.min(10_256));
        format!("decimals {count}\ninteger 3\nhead {head}\nend missing\npiece {}\n", Digest([6; 32]))
    };
    let other_base = run(12).replace("integer 3", "lines 1 2\nconstant e\nbase 2\nfactor 2\nexponent 1");
    let ball = run(20).replace("integer", "radius 5e-9\ninteger");
    let several = format!("version 2\n{other_base}{ball}spot 100 679 7\nskipped far 8 9\nblocks 1 missing\n");
    texts(&[&run(12), &run(20_000), "spot 10 1415926535\nspot 100 679\n", &several])
}

/// Plans a claim, and derives a verdict from outcomes of every kind.
fn claim_manifest(text: &str) -> FuzzResult {
    let job = "name = \"c\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\nclaim = \"pi.txt\"\n";
    let plan = match JobSpec::parse(job).and_then(|spec| Plan::new(&spec, Some(Arc::from(text)))) {
        Ok(plan) => plan,
        Err(errors) => return check_file_errors(&errors),
    };
    let outcomes = seeds::records::outcomes();
    for later in &outcomes {
        let mut assembler = ResultAssembler::new(&plan);
        for index in 0..plan.tasks() {
            assert!(!plan.summary(index).is_empty(), "task {index}");
            let pushed =
                assembler.push(if index == 0 { outcomes.first() } else { Some(later) }, &mut io::sink());
            assert!(pushed.is_ok());
        }
        assert!(assembler.assessment().is_some());
    }
    FuzzResult::Valid
}

fn tokens() -> [Token; 2] {
    let client = Token { address: "127.0.0.1:4747".to_owned(), ..seeds::messages::token(Role::Client) };
    [seeds::messages::token(Role::Worker), client]
}

fn token_seeds() -> Vec<Vec<u8>> {
    tokens().iter().map(|token| token.to_text().into_bytes()).collect()
}

/// Wraps `content` in a token with a valid checksum, so that it reaches the decoder.
fn token_text(content: &[u8]) -> String {
    let checksum = Digest::of(Domain::Token, content).0;
    let bytes = [content, &checksum[..4]].concat();
    format!("quorate1.{}", BASE32_NOPAD.encode(&bytes).to_ascii_lowercase())
}

fn token(text: &str) -> FuzzResult {
    let result = Token::from_text(text);
    if let Ok(token) = &result {
        assert_eq!(Token::from_text(&token.to_text()).as_ref(), Ok(token));
        let _ = token.socket_address();
    }
    classify(&result)
}

/// Parses the text as a constant, a formula, a job id, a digest and a node id.
fn name(text: &str) -> FuzzResult {
    let constant = text.parse::<Constant>();
    if let Err(error) = &constant {
        refused(error);
    }
    let known = [
        constant.is_ok_and(|constant| constant.to_string().parse() == Ok(constant)),
        text.parse::<HexConstant>().is_ok(),
        text.parse::<HexFormula>().is_ok(),
        JobId::from_hex(text).is_some_and(|id| id.to_string() == text),
        Digest::from_hex(text).is_some_and(|digest| digest.to_string() == text),
        NodeId::from_hex(text).is_some_and(|node| node.to_string() == text),
    ];
    if known.contains(&true) { FuzzResult::Valid } else { FuzzResult::Refused }
}
