//! Tests which engine gets a lease, and what its ballot says. The workers are real, and their cards are stand-ins.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU16, Ordering},
    },
};

use arithmetic::{
    card::LongCard,
    control::{Cancelled, Control},
    residues::{HypergeometricSeries, Modulus, RangeResidues},
};
use compute::{
    audit::{CpuSeriesSums, SeriesSums as _},
    engine::run_on_cpu,
};
use job::{expressions::ScanTask, outcome::Outcome, task::Task};
use quorate_tests::{cluster::Cluster, process::Process};
use screening::{UnitTester, UnitTrouble};
use serde_json::{Value, json};
use tokio::{runtime::Runtime, sync::watch};
use tokio_util::sync::CancellationToken;
use wire::{
    domain::Engine,
    formula::Formula,
    limits::TASK_BLOCKS_MAX,
    token::Token,
    unit::{Unit, UnitIdentity},
};
use worker::{
    embedded::{CoreSharing, EmbeddedWorkers},
    machine::gpus::{Gpus, NoGpus, ServingCard},
    placement::{Placer, PlacerOptions},
};

/// Cards that end any scan at once, because they compute only one point for each block. They sum only one series.
#[derive(Debug, Default)]
struct InstantCards {
    count: AtomicU16,
    has_summed: AtomicBool,
    changes: watch::Sender<()>,
}

impl Gpus for InstantCards {
    fn in_service(&self) -> Vec<ServingCard> {
        let card =
            |number| ServingCard { unit: Unit::Gpu(number), device: "instant".to_owned(), is_hardware: true };
        (0..self.count.load(Ordering::Relaxed)).map(card).collect()
    }

    fn cards(&self) -> Vec<UnitIdentity> {
        self.in_service().into_iter().map(|card| UnitIdentity { unit: card.unit, card: None }).collect()
    }

    fn wrong_cards(&self) -> Vec<Unit> {
        Vec::new()
    }

    fn open_for_screening(&self, card: Unit) -> Result<Box<dyn UnitTester>, UnitTrouble> {
        NoGpus.open_for_screening(card)
    }

    fn run(&self, _: Unit, task: &Task, control: &Control) -> Result<Option<Outcome>, Cancelled> {
        control.count_work(Engine::Gpu, 3);
        control.count_work(Engine::Cpu, 7);
        let Task::Scan(scan) = task else { return Ok(None) };
        let short = ScanTask { last: scan.first + u128::from(TASK_BLOCKS_MAX) - 1, ..scan.clone() };
        Ok(run_on_cpu(&short.into(), Formula::Direct, &Control::default()).ok())
    }

    fn series_residues(
        &self,
        _: Unit,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Option<Vec<RangeResidues>>, Cancelled> {
        let is_first = !self.has_summed.swap(true, Ordering::Relaxed);
        Ok(CpuSeriesSums.series_residues(series, range, moduli, control).ok().filter(|_| is_first))
    }

    fn long_card(&self, _: Unit) -> Option<Box<dyn LongCard>> {
        None
    }

    fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}

/// A coordinator with two workers that share their cards.
struct SharingCluster {
    _workers: Runtime,
    cluster: Cluster,
    cards: Arc<InstantCards>,
    stop: CancellationToken,
}

impl SharingCluster {
    fn start(cards: u16, options: PlacerOptions) -> Self {
        let mut cluster = Cluster::start();
        let cards = Arc::new(InstantCards { count: cards.into(), ..InstantCards::default() });
        let workers = EmbeddedWorkers {
            coordinator: Token::from_text(&cluster.token("ada", &[])).expect("a token").into(),
            dir: cluster.folder().to_owned(),
            honest: 2,
            liar: false,
            cores: CoreSharing::Divided,
            hands_over: false,
            sandboxes: None,
        };
        let runtime = Runtime::new().expect("a runtime");
        let stop = CancellationToken::new();
        let placer = Placer::new(PlacerOptions { is_embedded: true, ..options });
        runtime.block_on(async {
            workers.spawn(Arc::<InstantCards>::clone(&cards), placer, &stop).detach_all();
        });
        for _ in 0..workers.honest {
            cluster.coordinator().wait_for("worker joined");
        }
        Self { _workers: runtime, cluster, cards, stop }
    }

    fn submit(&self, kind: &str, table: &str) -> Process {
        let text = format!("name = \"job\"\nkind = \"{kind}\"\n[{kind}]\n{table}\n");
        self.cluster.submit(&self.cluster.job_file("job", &text))
    }

    fn submit_range(&self, last: &str) -> Process {
        self.submit("expressions", &format!("tasks = 1\ncheck = [\"for n in 1..={last}: n^2 % 4 < 2\"]"))
    }

    fn report_of(&self, submission: Process) -> Value {
        let (code, printed) = submission.wait();
        assert_eq!(code, Some(0), "{printed}");
        self.cluster.results().report
    }
}

impl Drop for SharingCluster {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Returns one field of all ballots of the first task, sorted. A ballot that lacks it is left out.
fn of_ballots(report: &Value, pointer: &str) -> Value {
    let ballots = report["verdicts"][0]["ballots"].as_array().expect("a list");
    let mut values: Vec<Value> =
        ballots.iter().filter_map(|ballot| ballot.pointer(pointer).cloned()).collect();
    values.sort_by_key(Value::to_string);
    values.into()
}

#[test]
fn replicas_move_from_the_cores_to_different_cards_that_open_while_they_run() {
    let sharing = SharingCluster::start(0, PlacerOptions { opens_late: true, ..PlacerOptions::default() });
    let submission = sharing.submit_range("10^12");
    for name in ["embedded-1", "embedded-2"] {
        sharing.cluster.wait_for_worker(name, |status| status["leases"] == 1);
    }
    sharing.cards.count.store(2, Ordering::Relaxed);
    sharing.cards.changes.send_replace(());
    let report = sharing.report_of(submission);
    assert_eq!(of_ballots(&report, "/shared_card"), json!([0, 1]));
    assert_eq!(of_ballots(&report, "/card_percent"), json!([30, 30]));
    let worth = report["worth"].as_str().expect("a text");
    assert!(
        worth.ends_with(
            "unnoticed. A CPU did most of the work for 2 GPU ballots: in task 0, the card did 30 %."
        ),
        "{worth}"
    );
    let certificate =
        std::fs::read(sharing.cluster.folder().join("out/certificate.quorate")).expect("a file");
    let findings = record::certificate::verify(&certificate[..], &[]).expect("it verifies");
    let builds = findings.spread.iter().find(|spread| spread.axis == "build").expect("builds are counted");
    assert_eq!(builds.values_min, 1, "a note makes no other build");
}

#[test]
fn a_short_range_stays_on_the_cores() {
    let sharing = SharingCluster::start(1, PlacerOptions::default());
    let report = sharing.report_of(sharing.submit_range("5000"));
    assert_eq!(of_ballots(&report, "/domain/engine"), json!(["cpu", "cpu"]));
}

#[test]
fn the_cores_begin_anew_where_a_card_gives_up() {
    let sharing = SharingCluster::start(1, PlacerOptions { prefers_cards: true, ..PlacerOptions::default() });
    let report =
        sharing.report_of(sharing.submit("hex-digits", "constant = \"pi\"\nafter = 100\ndigits = 8"));
    assert_eq!(of_ballots(&report, "/domain/engine"), json!(["cpu", "cpu"]));
    assert_eq!(of_ballots(&report, "/card_percent"), json!([]));
}

#[test]
fn an_audit_says_gpu_if_a_card_has_summed_one_of_its_series() {
    let sharing = SharingCluster::start(1, PlacerOptions { prefers_cards: true, ..PlacerOptions::default() });
    let table = "constant = \"ln(10)\"\ndecimals = 3000\n[policy]\nmode = \"audited\"\naudit = 1";
    let report = sharing.report_of(sharing.submit("digits", table));
    assert_eq!(of_ballots(&report, "/domain/engine"), json!(["cpu", "gpu"]));
    assert!(matches!(of_ballots(&report, "/card_percent")[0].as_u64(), Some(1..60)), "{report}");
}
