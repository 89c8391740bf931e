//! Tests what a result says about cards: their ballots, or why they have none. The workers are real, and their cards are
//! stand-ins.

use std::{fs, ops::Range, sync::Arc};

use arithmetic::{
    card::LongCard,
    control::{Cancelled, Control},
    residues::{HypergeometricSeries, Modulus, RangeResidues},
};
use compute::engine::run_on_cpu;
use job::{outcome::Outcome, task::Task};
use quorate_tests::{
    cluster::{Cluster, last_json},
    process::{command, printed, run},
};
use screening::{UnitTester, UnitTrouble};
use serde_json::json;
use tokio::{runtime::Runtime, sync::watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::{
    domain::Engine,
    formula::Formula,
    token::Token,
    unit::{CardIdentity, Unit, UnitIdentity},
};
use worker::{
    embedded::{CoreSharing, EmbeddedWorkers},
    machine::gpus::{Gpus, NoGpus, ServingCard},
    placement::{Placer, PlacerOptions},
};

use crate::gateway::Gateway;

const RANGE: &str = "for n in 1..=5000: n^2 % 4 < 2";
const ALONE: &str = "[policy]\nquorum = 1\nreplicas = 1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CardConduct {
    Right,
    Wrong,
    Declines,
    OutOfService,
}

/// A card that claims three quarters of each task's work.
#[derive(Debug)]
struct StandInCard {
    model: &'static str,
    conduct: CardConduct,
    changes: watch::Sender<()>,
}

impl Gpus for StandInCard {
    fn in_service(&self) -> Vec<ServingCard> {
        let card = ServingCard { unit: Unit::Gpu(0), device: self.model.to_owned(), is_hardware: true };
        Vec::from_iter((self.conduct != CardConduct::OutOfService).then_some(card))
    }

    fn cards(&self) -> Vec<UnitIdentity> {
        let card = CardIdentity { model: self.model.to_owned(), bus_address: None, uuid: None };
        vec![UnitIdentity { unit: Unit::Gpu(0), card: Some(card) }]
    }

    fn wrong_cards(&self) -> Vec<Unit> {
        Vec::new()
    }

    fn open_for_screening(&self, card: Unit) -> Result<Box<dyn UnitTester>, UnitTrouble> {
        NoGpus.open_for_screening(card)
    }

    fn run(&self, _: Unit, task: &Task, control: &Control) -> Result<Option<Outcome>, Cancelled> {
        control.count_work(Engine::Gpu, 3);
        control.count_work(Engine::Cpu, 1);
        let outcome = run_on_cpu(task, Formula::Direct, &Control::default()).ok();
        Ok(match self.conduct {
            CardConduct::Right => outcome,
            CardConduct::Wrong => outcome.map(|outcome| outcome.falsified()),
            CardConduct::Declines | CardConduct::OutOfService => None,
        })
    }

    fn series_residues(
        &self,
        _: Unit,
        _: &HypergeometricSeries,
        _: Range<u64>,
        _: &[Modulus],
        _: &Control,
    ) -> Result<Option<Vec<RangeResidues>>, Cancelled> {
        Ok(None)
    }

    fn long_card(&self, _: Unit) -> Option<Box<dyn LongCard>> {
        None
    }

    fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}

/// A coordinator, and workers with a card, which are named `embedded-1` and so on.
struct CardCluster {
    _stop: DropGuard,
    _workers: Runtime,
    cluster: Cluster,
}

impl CardCluster {
    fn start(workers: usize, model: &'static str, conduct: CardConduct, options: PlacerOptions) -> Self {
        let mut cluster = Cluster::start();
        let embedded = EmbeddedWorkers {
            coordinator: Token::from_text(&cluster.token("ada", &[])).expect("a token").into(),
            dir: cluster.folder().to_owned(),
            honest: workers,
            liar: false,
            cores: CoreSharing::Divided,
            hands_over: false,
            sandboxes: None,
        };
        let card = Arc::new(StandInCard { model, conduct, changes: watch::Sender::default() });
        let runtime = Runtime::new().expect("a runtime");
        let stop = CancellationToken::new();
        runtime.block_on(async { embedded.spawn(card, Placer::new(options), &stop).detach_all() });
        for _ in 0..workers {
            cluster.coordinator().wait_for("worker joined");
        }
        Self { _stop: stop.drop_guard(), _workers: runtime, cluster }
    }

    /// Submits a statement, and returns the line on cards. `more` continues the job file.
    fn submit(&self, statement: &str, more: &str) -> Option<String> {
        let text = format!(
            "name = \"job\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{statement}\"]\n{more}"
        );
        let job = self.cluster.job_file("job", &text);
        let out = self.cluster.folder().join("out");
        self.line_of(&["submit", job.to_str().expect("UTF-8"), "--out", out.to_str().expect("UTF-8")])
    }

    fn line_of(&self, arguments: &[&str]) -> Option<String> {
        line_on_cards(&printed(&self.cluster.run_client(arguments)))
    }
}

fn preferred() -> PlacerOptions {
    PlacerOptions { prefers_cards: true, ..PlacerOptions::default() }
}

fn line_on_cards(printed: &str) -> Option<String> {
    assert!(printed.contains("worth: "), "{printed}");
    let mut lines = printed.lines().filter_map(|line| line.strip_prefix("cards: "));
    let line = lines.next().map(str::to_owned);
    assert_eq!(lines.next(), None, "{printed}");
    line
}

#[expect(clippy::unnecessary_wraps, reason = "it is compared with a line that may be missing")]
fn idle(reason: &str) -> Option<String> {
    Some(format!("No ballot came from a card, since {reason}."))
}

#[test]
fn every_form_of_a_result_has_the_same_line_on_the_cards_ballots() {
    let mut cards = CardCluster::start(1, "Acme <9>", CardConduct::Right, preferred());
    let line = cards.submit("for n in 1..=80000: n^2 % 4 < 2", &format!("tasks = 8\n{ALONE}"));
    let expected = "8 of 8 ballots, in 8 of 8 tasks, came from a card: 8 from embedded-1 (Acme <9>; 75 % of their work).";
    assert_eq!(line.as_deref(), Some(expected));
    let report = cards.cluster.results().report;
    assert_eq!(report["cards"]["summary"], expected);
    let card = &report["cards"]["by_card"][0];
    assert_eq!(
        [&card["name"], &card["tasks"], &card["card_percent"]],
        [&json!("embedded-1"), &json!(8), &json!(75)]
    );
    let page = fs::read_to_string(cards.cluster.folder().join("out/report.html")).expect("a page");
    assert!(page.contains("8 from embedded-1 (Acme &lt;9&gt;; 75 % of their work)."));
    let job = report["job_id"].as_str().expect("an id");
    let summary =
        Gateway::start(&cards.cluster).with_key(&format!("GET /api/v1/jobs/{job}/summary"), &[], "").json();
    assert_eq!(summary["cards"], report["cards"]);

    cards.cluster.crash_coordinator();
    let again = cards.cluster.folder().join("again");
    let fetched =
        cards.cluster.run_client(&["result", job, "--json", "--out", again.to_str().expect("UTF-8")]);
    assert_eq!(last_json(&printed(&fetched))["cards"], report["cards"]);
}

#[test]
fn a_large_fleet_takes_one_short_line() {
    let cards = CardCluster::start(6, "Acme", CardConduct::Right, preferred());
    let line = cards.submit(RANGE, "tasks = 1\n[policy]\nquorum = 6\nreplicas = 6").expect("a line");
    assert!(line.starts_with("6 of 6 ballots came from a card: 1 from embedded-"), "{line}");
    assert!(line.ends_with("(Acme; 75 % of its work) and 3 from others."), "{line}");
}

#[test]
fn an_outvoted_card_is_called_so() {
    let mut cards = CardCluster::start(1, "Acme", CardConduct::Wrong, preferred());
    let _others = cards.cluster.honest_workers(&["bea", "cy"]);
    let line = cards.submit(RANGE, "tasks = 1\n[policy]\nelectorate = \"all\"").expect("a line");
    assert!(line.starts_with("1 of 3 ballots came from a card: 1 from embedded-1 (Acme; "), "{line}");
    assert!(line.contains("; 1 outvoted"), "{line}");
}

#[test]
fn a_software_adapter_is_not_called_a_card() {
    let cards = CardCluster::start(2, "llvmpipe, Mesa", CardConduct::Right, preferred());
    let line = cards.line_of(&["ask", RANGE]).expect("a line");
    assert!(line.starts_with("2 of 2 ballots came from a software adapter, which is no card: "), "{line}");
    assert_eq!(cards.line_of(&["ask", "2 + 2 == 4"]), None);
}

#[test]
fn an_idle_card_is_explained_for_each_job_until_the_coordinator_forgets() {
    let mut cards = CardCluster::start(2, "Acme", CardConduct::Right, PlacerOptions::default());
    assert_eq!(cards.line_of(&["ask", "2 + 2 == 4"]), idle("the statement has no kernel: it has no range"));
    assert_eq!(cards.line_of(&["ask", RANGE]), idle("the tasks are too small for one"));
    assert_eq!(
        cards.submit("for n in 1..=100: binomial(2*n, n) > 0", ""),
        idle("the statement has no kernel: no kernel computes `binomial`")
    );
    let report = cards.cluster.results().report;
    assert_eq!(report["cards"]["idle"]["cause"], "no_kernel");

    cards.cluster.crash_coordinator();
    let job = report["job_id"].as_str().expect("an id");
    let again = cards.cluster.folder().join("again");
    assert_eq!(cards.line_of(&["result", job, "--out", again.to_str().expect("UTF-8")]), None);
}

#[test]
fn the_reason_speaks_only_of_the_tasks_that_a_worker_with_a_card_has_seen() {
    let mut cards = CardCluster::start(1, "Acme", CardConduct::Right, PlacerOptions::default());
    let _others = cards.cluster.honest_workers(&["bea"]);
    assert_eq!(
        cards.submit("for n in 1..=8000: n^2 % 4 < 2", "tasks = 2"),
        idle("the tasks that embedded-1 got are too small for one")
    );
}

#[test]
fn a_card_that_fails_is_named_as_the_reason() {
    for (conduct, trouble) in [
        (CardConduct::Declines, "could not compute the tasks"),
        (CardConduct::OutOfService, "was out of service, or had failed to open"),
    ] {
        let cards = CardCluster::start(1, "Acme", conduct, preferred());
        assert_eq!(cards.submit(RANGE, ALONE), idle(&format!("the card of embedded-1 {trouble}")));
    }
}

#[test]
fn an_embedded_cluster_explains_a_closed_card_but_no_software_driver() {
    let folder = tempfile::tempdir().expect("a folder");
    let line = |library: &str, arguments: &[&str]| {
        let manifest = folder.path().join("driver.json");
        fs::write(&manifest, json!({ "ICD": { "library_path": library } }).to_string()).expect("room");
        let mut client = command("coordinator");
        client.args(arguments).arg("--embedded").env("VK_DRIVER_FILES", manifest);
        line_on_cards(&printed(&run(&mut client)))
    };
    assert_eq!(line("libacme.so", &["ask", RANGE]), idle("the tasks are too small for one"));
    assert_eq!(line("libacme.so", &["ask", RANGE, "--no-gpu"]), idle("`--no-gpu` forbids that"));
    assert_eq!(
        line("libacme.so", &["digits", "pi", "100"]),
        idle("fewer than a million decimals are too small a job for one")
    );
    // Every Mac has a card.
    assert_eq!(line("libvulkan_lvp.so", &["ask", RANGE]).is_some(), cfg!(target_os = "macos"));
}
