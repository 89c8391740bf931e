//! Checks that `quorate.verifier` in `clients/python`, which was written from `docs/internals/certificate.md`, accepts
//! the same certificates as the Rust verifier. A new constant, formula, kind of job, policy key or record
//! must be added to both that verifier and that page.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
    sync::{LazyLock, Mutex, PoisonError},
};

use job::{
    answers::Version,
    claims::{ClaimManifest, Radix},
    digits::Constant,
    hex_digits::HexConstant,
    outcome::Outcome,
    pieces::PieceList,
    policy,
    programs::{LongFiles, NamedPieces, ProgramFiles, PythonFiles},
};
use record::{
    ledger::{Record, RecordedMethods},
    objection::Voided,
    standing::{QuarantineReason, Quarantined},
    verdict::Verdict,
};
use wire::{
    digest::Digest,
    domain::Engine,
    formula::Formula,
    history::{BrokenSeal, FaultLocation, LocatedFault, Salt, Tested},
    status::JobState,
};

use crate::{
    audits::{audited, computed_and_audited},
    check,
    scenario::{JobScenario, adaptive, counted, digits, expressions, node, true_answer, worker},
};

/// A running `quorate.verifier`, which reads file names from standard input and prints one line for each.
struct PythonVerifier {
    python: Child,
    stdout: BufReader<ChildStdout>,
}

impl PythonVerifier {
    fn start() -> Self {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../clients/python/src");
        let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pycache");
        let mut python = Command::new("python3");
        python.args(["-m", "quorate.verifier"]).env("PYTHONPATH", source).env("PYTHONPYCACHEPREFIX", cache);
        python.stdin(Stdio::piped()).stdout(Stdio::piped());
        // The process exits when the tests end and its standard input closes.
        let mut python = python.spawn().expect("`scripts/setup ci` installs Python for this verifier");
        let output = BufReader::new(python.stdout.take().expect("piped"));
        Self { python, stdout: output }
    }

    fn verify(&mut self, certificate: &[u8]) -> Result<String, String> {
        let name = format!("certificate-{}.quorate", std::process::id());
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        fs::write(&path, certificate).expect("the certificate is written");
        let names = self.python.stdin.as_mut().expect("piped");
        writeln!(names, "{}", path.display()).expect("the verifier reads its input");
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("text");
        fs::remove_file(&path).expect("the certificate is removed");
        let Some(output) = line.strip_suffix('\n') else {
            panic!("quorate.verifier exited early; see its output above: {:?}", self.python.wait());
        };
        match output.strip_prefix("refused: ") {
            Some(reason) => Err(reason.to_owned()),
            None => Ok(output.to_owned()),
        }
    }
}

/// Returns the output of `quorate.verifier` for a valid certificate, or its reason for rejecting it.
pub(crate) fn verify_in_python(certificate: &[u8]) -> Result<String, String> {
    static VERIFIER: LazyLock<Mutex<PythonVerifier>> = LazyLock::new(|| Mutex::new(PythonVerifier::start()));
    VERIFIER.lock().unwrap_or_else(PoisonError::into_inner).verify(certificate)
}

/// Asserts that both verifiers accept the scenario's certificate.
fn assert_accepted(what: &str, scenario: &JobScenario) {
    let certificate = scenario.certificate();
    check(&certificate).unwrap_or_else(|fault| panic!("{what}: {fault}"));
    verify_in_python(&certificate).unwrap_or_else(|fault| panic!("{what}: quorate.verifier says: {fault}"));
}

/// Returns a job in which `workers` workers, as diverse as possible, agree on every task.
fn agreed(text: &str, workers: u8) -> JobScenario {
    agreed_with(text, None, workers)
}

/// Like `agreed`, for a job with a file.
fn agreed_with(text: &str, file: Option<&str>, workers: u8) -> JobScenario {
    voted(JobScenario::begin(text, file), workers)
}

/// Completes a job without votes.
fn voted(mut scenario: JobScenario, workers: u8) -> JobScenario {
    let outcome = true_answer(1);
    let quorum = match &scenario.records[0] {
        Record::Submitted(submitted) => submitted.policy.quorum,
        other => panic!("{other:?}"),
    };
    for index in 0..scenario.plan.tasks() {
        let engines = scenario.plan.task(index).expect("a task").engines();
        let ballots = (1..=workers).map(|number| {
            let mut ballot = scenario.ballot(index, number, &outcome);
            ballot.domain.engine = engines[usize::from(number) % engines.len()];
            ballot.domain.device = format!("device {number}").into();
            ballot.sign(&worker(number))
        });
        let mut decided = scenario.decided(index, Some(&outcome), ballots.collect());
        decided.quorum = quorum;
        scenario.records.push(Record::Decided(decided));
        scenario.outcomes.push(Some(outcome.to_bytes()));
    }
    if scenario.plan.value_is_outcome() {
        scenario.outcomes.clear();
    }
    scenario.over(JobState::Reconciled);
    scenario
}

fn digits_of(constant: &str, policy: &str) -> String {
    format!(
        "name = \"c\"\nkind = \"digits\"\n[digits]\nconstant = \"{constant}\"\ndecimals = 9\n[policy]\n{policy}\n"
    )
}

/// Returns two certificates: a valid one whose winners use every formula of the task, and an invalid one that
/// lacks one formula.
fn by_every_formula(text: &str, formulas: &[Formula]) -> [Vec<u8>; 2] {
    let count = u8::try_from(formulas.len()).expect("few");
    let whole = voted(JobScenario::with_version(text, None, Version::WITH_ALL_FORMULAS), count);
    let mut lacking_one = whole.clone();
    let Record::Decided(decided) = &mut lacking_one.records[1] else { panic!("a verdict") };
    for counted in &mut decided.ballots {
        let mut ballot = counted.ballot.ballot.clone();
        if ballot.domain.formula == formulas[0] {
            ballot.domain.formula = formulas[1];
        }
        let key = (1..=count).map(worker).find(|key| key.node_id() == ballot.worker);
        counted.ballot = ballot.sign(&key.expect("one of them")).into();
    }
    [whole.certificate(), lacking_one.certificate()]
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_every_constant_and_its_formula_count() {
    let mut seen = vec![Formula::Direct, Formula::Audit];
    for name in Constant::NAMES.into_iter().chain(["exp(pi)", "series"]) {
        let text_with =
            |policy: &str| if name == "series" { series(policy) } else { digits_of(name, policy) };
        let plan = JobScenario::begin(&text_with("distinct = [\"formula\"]"), None).plan;
        let formulas = plan.task(0).expect("a task").formulas();
        let count = formulas.len();
        let policy = format!("quorum = {count}\nreplicas = {count}\ndistinct = [\"formula\"]");
        let certificates = by_every_formula(&text_with(&policy), formulas);
        assert_eq!(certificates.each_ref().map(|bytes| check(bytes).is_ok()), [true, false], "{name}");
        let [whole, lacking_one] = certificates.each_ref().map(|bytes| verify_in_python(bytes));
        assert!(whole.is_ok(), "{name}: {whole:?}");
        assert!(lacking_one.is_err(), "{name}: quorate.verifier does not know that it has {count} formulas");
        seen.extend(formulas);
    }
    let unseen: Vec<_> = Formula::ALL.into_iter().filter(|formula| !seen.contains(formula)).collect();
    assert!(unseen.is_empty(), "no certificate is tried with {unseen:?}");
}

#[test]
#[ignore = "ci: needs Python"]
fn python_tells_named_constants_from_closed_forms() {
    let named =
        ["euler_gamma", "golden_ratio", " sqrt( 2 )", "sqrt(+2)", "sqrt007", "ln(02)", "ln(4294967295)"];
    let closed = [" 2 * pi ", "-pi", "(pi)", "ln(1)", "sqrt(0)", "sqrt(1_0)", "ln(4294967296)", "zeta(1/2)"];
    for constant in named.into_iter().chain(closed) {
        assert_accepted(constant, &agreed(&digits_of(constant, ""), 2));
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_require_both_sides_of_an_identity() {
    for (constant, equals, policy) in [
        ("pi", "4 * atan(1)", ""),
        ("pi", "4 * atan(1)", "distinct = []"),
        ("sum(k in 0..: 1/k!)", "1 / sum(k in 0..: (-1)^k/k!)", "distinct = [\"formula\"]"),
    ] {
        let text = digits_of(constant, policy);
        let text = text.replace("decimals", &format!("equals = \"{equals}\"\ndecimals"));
        let formulas = JobScenario::begin(&text, None).plan.task(0).expect("a task").formulas();
        let certificates = by_every_formula(&text, formulas);
        assert_eq!(certificates.each_ref().map(|bytes| check(bytes).is_ok()), [true, false], "{equals}");
        assert_eq!(
            certificates.each_ref().map(|bytes| verify_in_python(bytes).is_ok()),
            [true, false],
            "{equals}"
        );
    }
}

fn series(policy: &str) -> String {
    format!(
        "name = \"own\"\nkind = \"series\"\n[series]\ndecimals = 9\n[series.first]\ntimes = \"-3/6\"\nroot = 2\ninverts = \
         true\n[[series.first.sum]]\nplus = -7\np = \"-(6*k-5)*(2*k-1)^2*(2*k-1)\"\nq = \"1_000*k^3*(k+2-k)*(3*k)^1\"\n[[series.\
         first.sum]]\ntimes = \"2\"\nfirst = 3\np = \"-k^2\"\nq = \"9*(k^2 + 2*k - -1)*2^0\"\na = \"5 + k - k\"\nb = \
         \"2*k+1\"\n[series.second]\n[[series.second.sum]]\np = \"1\"\nq = \"-2*-k\"\n[policy]\n{policy}\n"
    )
}

/// Returns a program job with `inputs` inputs.
fn program(keys: &str, inputs: usize) -> JobScenario {
    let check = keys.contains("check").then_some(&b"check"[..]);
    let file = ProgramFiles::pack(b"program", check, &vec![b"input".to_vec(); inputs]);
    let text = format!("name = \"own\"\nkind = \"program\"\n[program]\nfile = \"p.wasm\"\n{keys}");
    agreed_with(&text, Some(&file), 2)
}

/// Returns a claim on a file of `count` decimals, with a manifest of version 1.
fn claim(keys: &str, count: u64) -> JobScenario {
    claim_of(keys, &number(count, "", Radix::Decimal))
}

/// Returns the lines of a manifest for a number of `count` digits.
fn number(count: u64, form: &str, radix: Radix) -> String {
    let pieces = usize::try_from(count.div_ceil(radix.digits_per_piece())).expect("few");
    let pieces = format!("piece {}\n", Digest([7; 32])).repeat(pieces);
    let head = "1".repeat(usize::try_from(count.min(10_256)).expect("short"));
    format!("decimals {count}\n{form}integer 1\nhead {head}\nend missing\n{pieces}")
}

fn claim_of(keys: &str, manifest: &str) -> JobScenario {
    assert!(ClaimManifest::parse(manifest).is_some(), "{manifest:.200}");
    let text = format!(
        "name = \"c\"\nkind = \"digits\"\n[digits]\nclaim = \"x\"\n{keys}\n[policy]\ndistinct = [\"engine\"]\n"
    );
    agreed_with(&text, Some(manifest), 2)
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_every_kind_of_job() {
    let two_engines = "[policy]\ndistinct = [\"engine\"]\n";
    let window = |constant: HexConstant, more: &str| {
        let text =
            format!("constant = \"{constant}\"\nafter = 1_234_567\ndigits = 20\n{more}\n{two_engines}");
        agreed(&format!("name = \"hex\"\nkind = \"hex-digits\"\n[hex-digits]\n{text}"), 2)
    };
    let ranges =
        "check = [\"for n in 1..=9_000_000: n > 0\", \"for m in -5..2^18: gcd(m, 6, 4) % 2 == 0 or m > 1\"]";
    let range = format!("name = \"range\"\nkind = \"expressions\"\n[expressions]\n{ranges}\n{two_engines}");
    let checks = "check = [\"1 + 1 == 2\", \"for n in 1..3: sin(n) < 1\", \"pi > 3\"]\nagree_digits = 50";
    let checks = format!("name = \"ask\"\nkind = \"expressions\"\n[expressions]\n{checks}\n");
    for (what, scenario) in [
        ("pi", window(HexConstant::Pi, "")),
        ("pi by the other formula", window(HexConstant::Pi, "formula = \"bbp\"\nguard_bits = 64")),
        ("ln2", window(HexConstant::Ln2, "")),
        ("pi squared", window(HexConstant::PiSquared, "")),
        ("Catalan's constant", window(HexConstant::Catalan, "")),
        ("ranges with a kernel", agreed(&range, 2)),
        ("expressions", agreed(&checks, 2)),
        ("digits", digits()),
        ("a short claim", claim("constant = \"pi\"", 10_000)),
        ("a claim with a window", claim("constant = \"pi\"", 30_000_000)),
        (
            "a step of a search",
            claim("constant = \"ln2\"\ndecimals = 20_000_000\nsearch_from = 11_111", 30_000_000),
        ),
        ("a computed claim", claim("constant = \"catalan\"\nmethod = \"computation\"", 10_001)),
        ("a claim on a root", claim("constant = \"sqrt(3)\"\ndecimals = 99_999", 20_000)),
        ("a table", claim_of("constant = \"e\"", "spot 5 28\nspot 900 1\n")),
        ("a program on numbers", program("first = -3\nlast = 2_000\nstep = 2\nbatch = 3\nfold = true\n", 0)),
        ("a program on lines", program("lines = \"x\"\narguments = [\"a\"]\ncheck = \"c\"\n", 2_500)),
        (
            "a program that runs once",
            program("instructions = 5\nmemory_mib = 6\noutput_kib = 7\nfold = true\n", 0),
        ),
    ] {
        assert_accepted(what, &scenario);
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_claims_on_several_numbers() {
    let short = number(50, "lines 1 1\n", Radix::Decimal);
    let long = number(20_000, "lines 2 9\n", Radix::Decimal);
    let ball = number(20_000, "radius 1e-9\n", Radix::Decimal);
    let other = number(30_000, "constant e\n", Radix::Decimal);
    let doubled = number(70, "factor 2\n", Radix::Decimal);
    let bits = number(90, "base 2\n", Radix::Binary);
    let hexadecimal = number(900_000_000, "base 16\n", Radix::Hexadecimal);
    let spots = "spot 5 28 3\nspot 900 1 4\nskipped text 1 2\n";
    for (keys, parts) in [
        ("constant = \"log(2)\"\nstrict = true", format!("{short}{long}{bits}")),
        ("constant = \"pi\"", format!("{long}{long}{other}{hexadecimal}")),
        ("constant = \"pi\"", format!("{short}{other}")),
        ("constant = \"pi\"", ball),
        ("constant = \"pi\"", format!("{long}{spots}")),
        ("constant = \"phi\"\ndecimals = 60", format!("{long}{spots}")),
        ("constant = \"sqrt2\"", spots.to_owned()),
        ("constant = \"lemniscate\"", format!("{doubled}{spots}")),
    ] {
        assert_accepted(keys, &claim_of(keys, &format!("version 2\n{parts}")));
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_the_claims_at_and_beyond_the_earlier_limit() {
    let limit = 1_000_000_000;
    let beginning = number(limit, "", Radix::Decimal).replace("end missing", "end unread");
    for (keys, parts) in [
        ("constant = \"pi\"", number(10 * limit, "", Radix::Decimal)),
        ("constant = \"pi\"\ndecimals = 20_000", beginning),
        ("constant = \"pi\"", number(10 * limit, "base 16\n", Radix::Hexadecimal)),
        ("constant = \"catalan\"", number(limit + 1, "", Radix::Decimal)),
        ("constant = \"lemniscate\"", format!("spot {limit} 28 1\n")),
        ("constant = \"lemniscate\"", format!("spot {limit} 28 1\nspot {} 1 2\n", 5 * limit)),
    ] {
        assert_accepted(keys, &claim_of(keys, &format!("version 2\n{parts}")));
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_the_rules_and_defaults_of_programs() {
    let (list, _) = PieceList::cut([b"12345".to_vec()]);
    let named = NamedPieces { name: "w".to_owned(), is_tree: false, list: list.clone() };
    let data = LongFiles { data: vec![named], ..LongFiles::default() };
    let inputs = LongFiles { inputs: Some((list, vec![1, 1, 5])), ..data.clone() };
    for (keys, code, long) in [
        ("", "program", LongFiles::default()),
        ("", "(export \"prepare\")", LongFiles::default()),
        ("", "\x07prepare\0", LongFiles::default()),
        ("chain = true\nfirst = 1\nlast = 3", "program", LongFiles::default()),
        ("data = [\"w\"]", "program", data),
        ("data = [\"w\"]\nfolder = \"x\"", "program", inputs),
    ] {
        let file = ProgramFiles::pack(code.as_bytes(), None, &[]) + &long.to_string();
        let text = format!("name = \"own\"\nkind = \"program\"\n[program]\nfile = \"p.wasm\"\n{keys}\n");
        for version in [Version::First, Version::Second, Version::Fifth, Version::Sixth] {
            let scenario = voted(JobScenario::with_version(&text, Some(&file), version), 2);
            assert_accepted(&format!("{keys} {code} {version:?}"), &scenario);
        }
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_the_setup_of_programs_and_scripts() {
    let (list, _) = PieceList::cut([b"12345".to_vec()]);
    let trees = vec![NamedPieces { name: "w".to_owned(), is_tree: true, list: list.clone() }];
    let runtime = PythonFiles { interpreter: list.clone(), library: list, packages: Vec::new() };
    let plain = LongFiles::default();
    let python = LongFiles { python: Some(runtime.clone()), ..plain.clone() };
    let packages =
        LongFiles { python: Some(PythonFiles { packages: trees.clone(), ..runtime }), ..plain.clone() };
    let named = LongFiles { data: trees, input_names: vec!["a".to_owned(), "b".to_owned()], ..plain.clone() };
    for (keys, inputs, long) in [
        ("file = 'p.wasm'\nenvironment = { A0 = 'x', A = 'é', B = '' }\nscratch_mib = 3", 0, &plain),
        ("file = 'p.wasm'\noutputs = ['z', '././out/', 'out.txt']\nexit_codes = [20, 10, 20]", 0, &plain),
        (
            "file = 'p.wasm'\nplaceholders = true\narguments = ['{run}']\nfirst = 1\nlast = 3\nfold = true",
            0,
            &plain,
        ),
        ("file = 'p.wasm'\ndata = ['w/']\nfolder = 'in'", 2, &named),
        ("file = './in/P.PY'\nfirst = 1\nlast = 2\nchain = true", 0, &python),
        ("file = 'p.wasm'\ncheck = 'check.py'\nmemory_mib = 9", 0, &python),
        ("file = 'p.py'\nfunction = 'f'\nfirst = 1\nlast = 9\nstep = 5", 0, &python),
        (
            "file = 'p.py'\nfunction = 'f'\nunpack = true\nlines = 'l'\nstep = 5\npackages = ['w']",
            3,
            &packages,
        ),
    ] {
        let check = keys.contains("check").then_some(&b"check"[..]);
        let file =
            ProgramFiles::pack(b"program", check, &vec![b"input".to_vec(); inputs]) + &long.to_string();
        let text = format!("name = 'own'\nkind = 'program'\n[program]\n{keys}\n");
        assert_accepted(keys, &voted(JobScenario::with_version(&text, Some(&file), Version::Fifth), 2));
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn python_knows_every_policy_key() {
    for key in policy::KEYS {
        let text = match key.name {
            "tolerate" => "tolerate = 2",
            "quorum" => "quorum = 3",
            "replicas" => "replicas = 4",
            "max_replicas" => "max_replicas = 20",
            "distinct" => "distinct = [\"operator\", \"formula\", \"device\"]",
            "electorate" => "electorate = \"all\"",
            "lease" => "lease = \"1h\"",
            "mode" => {
                assert_accepted(key.name, &audited());
                continue;
            }
            "audit" => {
                assert_accepted(key.name, &computed_and_audited());
                continue;
            }
            other => {
                panic!("`{other}` is new: test it here and describe it in docs/internals/certificate.md")
            }
        };
        assert_accepted(text, &agreed(&digits_of("pi", text), 4));
    }
}

/// Returns a record's name in certificates, or `None` if the record belongs to no job.
fn name_in_a_certificate(record: &Record) -> Option<&'static str> {
    // A new record must also be added to `docs/internals/certificate.md`, to `quorate.verifier` and to the scenario
    // below.
    Some(match record {
        Record::Submitted(_) => "Submitted",
        Record::Decided(_) => "Decided",
        Record::Late(_) => "Late",
        Record::Corrected { .. } => "Corrected",
        Record::Extended { .. } => "Extended",
        Record::Dropped(_) => "Dropped",
        Record::Voided(_) => "Voided",
        Record::Over { .. } => "Over",
        Record::Quarantined(_) => "Quarantined",
        Record::Tested(_) => "Tested",
        Record::Located(_) => "Located",
        Record::SealBroken(_) => "SealBroken",
        Record::Founded { .. }
        | Record::Enrolled(_)
        | Record::Revoked { .. }
        | Record::KeyChanged(_)
        | Record::Readmitted { .. }
        | Record::ClientEnrolled { .. }
        | Record::Removed { .. }
        | Record::Forgotten { .. }
        | Record::Participation(_)
        | Record::Agreed(_)
        | Record::Noted { .. }
        | Record::Objected(_)
        | Record::Refuted { .. }
        | Record::UnitsScreened(_)
        | Record::UnitsVoted(_)
        | Record::UnitDissented(_)
        | Record::UnitQuarantined(_)
        | Record::UnitReadmitted { .. } => return None,
    })
}

/// Returns a job whose verdicts a confirmed objection has made void.
fn void_scenario() -> JobScenario {
    let mut scenario = expressions();
    let difference = "at n = 12 the fast pass gives true".to_owned();
    let voided =
        Voided { job: scenario.job, index: 0, tasks: 3, difference, confirmed_by: vec![node(1), node(2)] };
    scenario.records.insert(scenario.records.len() - 1, Record::Voided(Box::new(voided)));
    scenario
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_refuse_the_certificate_of_a_void_job() {
    let certificate = void_scenario().certificate();
    let own = check(&certificate).map(drop).map_err(|fault| fault.to_string());
    for verified in [own, verify_in_python(&certificate).map(drop)] {
        let reason = verified.expect_err("it proves no answer");
        assert!(reason.contains("a defect of Quorate") && reason.contains("at n = 12"), "{reason}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn python_and_the_specification_know_every_record() {
    let mut scenario = expressions();
    let ballot = scenario.ballot(0, 1, &true_answer(1)).sign(&worker(1));
    let job = scenario.job;
    let accepted = ballot.ballot.digest;
    let fault = LocatedFault {
        worker: node(1),
        domain: ballot.ballot.domain.clone(),
        job,
        index: 0,
        task: ballot.ballot.replica.task,
        accepted,
        winner: node(2),
        location: FaultLocation::Unknown,
        class: None,
        rounds: 3,
        bytes: 1 << 40,
        alike: vec![node(3)],
    };
    let reason = QuarantineReason::WrongInARow(3);
    let broken = BrokenSeal { ballot: ballot.clone(), salt: Salt([1; 32]), commitment: accepted };
    let unchecked_records = [
        Record::Quarantined(Quarantined { worker: node(1), engine: Engine::Cpu, reason, job: Some(job) }),
        Record::Tested(Tested { counted: counted(ballot), accepted }),
        Record::Located(Box::new(fault)),
        Record::SealBroken(Box::new(broken)),
    ];
    let end = scenario.records.len() - 1;
    scenario.records.splice(end..end, unchecked_records);
    let grown = crate::stages::searched();
    let ended_early = crate::searches::ended_early();
    let void = void_scenario();
    let records = [&scenario, &grown, &ended_early, &void].into_iter().flat_map(|scenario| &scenario.records);
    let mut names: Vec<_> = records.filter_map(name_in_a_certificate).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), 12, "the scenarios have one of each: {names:?}");
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/internals/certificate.md");
    let page = fs::read_to_string(page).expect("the page");
    let missing: Vec<_> = names.into_iter().filter(|name| !page.contains(name)).collect();
    assert!(missing.is_empty(), "docs/internals/certificate.md does not have {missing:?}");

    let mut failed = expressions();
    let Record::Decided(decided) = &mut failed.records[6] else { panic!("the undecided task") };
    decided.verdict = Verdict::Failed("nobody could".to_owned());
    assert_accepted("all records", &scenario);
    assert_accepted("a plan that grew", &grown);
    assert_accepted("a task that failed", &failed);
    assert_accepted("an old policy", &adaptive());
}

#[test]
#[ignore = "ci: needs Python"]
fn python_uses_the_formula_count_recorded_in_a_verdict() {
    let certificate_with = |formulas, used: [u8; 2]| {
        let mut scenario = digits();
        let value = Outcome::Digits(crate::scenario::DIGITS_VALUE.to_owned());
        let ballots = used.map(|number| scenario.ballot(0, number, &value).sign(&worker(number)));
        let mut decided = scenario.decided(0, Some(&value), ballots.to_vec());
        decided.ways = Some(RecordedMethods { formulas, engines: 1 });
        scenario.records[1] = Record::Decided(decided);
        scenario.certificate()
    };
    // Workers 1 and 3 use the same formula.
    let certificates =
        [certificate_with(2, [1, 2]), certificate_with(1, [1, 3]), certificate_with(2, [1, 3])];
    let own = certificates.each_ref().map(|bytes| check(bytes).is_ok());
    assert_eq!(own, [true, true, false]);
    assert_eq!(certificates.each_ref().map(|bytes| verify_in_python(bytes).is_ok()), own);
}

#[test]
#[ignore = "ci: needs Python"]
fn a_job_of_an_earlier_version_needs_only_the_formulas_that_it_had() {
    for constant in ["e", "catalan", "lemniscate", "euler-gamma"] {
        let mut scenario = agreed(&digits_of(constant, "quorum = 3\ndistinct = [\"formula\"]"), 3);
        assert_accepted(constant, &scenario);

        let mut later = scenario.clone();
        let Record::Submitted(submitted) = &mut later.records[0] else { panic!("a submission") };
        submitted.answers = Version::WITH_ALL_FORMULAS;
        check(&later.certificate()).expect_err("two of three formulas");
        verify_in_python(&later.certificate()).expect_err("two of three formulas");

        let engines = scenario.task(0).engines().len();
        let Record::Decided(decided) = &mut scenario.records[1] else { panic!("a verdict") };
        decided.ways = Some(RecordedMethods { formulas: 2, engines });
        assert_eq!(check(&scenario.certificate()).expect(constant).fewer_ways, 0);
    }
}
