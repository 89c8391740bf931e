//! Tests the policy of roles in simulated worlds of peers.

mod planted;

use roles::{RoleKeeper, RoleSettings};
use simulator::peers::{
    FaultTarget, MachineKind, MachinePlan, PeerCampaign, PeerEvent, PeerFault, PeerFaultKind, PeerScenario,
    PeerWorldReport, run_peer_world,
};

fn clean_campaign(seed: u64, worlds: u64) -> PeerCampaign {
    let mut campaign = PeerCampaign::new(seed);
    for _ in 0..worlds {
        campaign.run_next(false);
    }
    assert_eq!(campaign.violated, 0, "{:#?}", campaign.failures);
    campaign
}

/// Runs peers with the default settings, whose leader meets `kind` at each of the times.
fn run_peers(seed: u64, peers: usize, kind: PeerFaultKind, times_ms: &[u64]) -> PeerWorldReport {
    let plan = |kind| MachinePlan { kind, zone: None, place_us: 0, starts_at_ms: 0 };
    let mut machines = vec![plan(MachineKind::Joiner); peers];
    machines[0] = plan(MachineKind::Founder);
    let fault = |at_ms: &u64| PeerFault {
        at_ms: *at_ms,
        awaits_change: false,
        kind,
        target: FaultTarget::Leader,
        lasts_ms: 0,
    };
    let scenario = PeerScenario {
        seed,
        settings: RoleSettings::default(),
        machines,
        faults: times_ms.iter().map(fault).collect(),
        failures_per_million: 0,
        calm_at_ms: times_ms.last().copied().unwrap_or(0),
    };
    let report = run_peer_world(&scenario, &|settings| Box::new(RoleKeeper::new(settings)), true);
    assert_eq!(report.violation, None, "{:#?}", report.chronicle.lines());
    report
}

#[test]
fn a_campaign_meets_every_scenario_and_violates_nothing() {
    let campaign = clean_campaign(1, 200);
    for (event, _, label) in PeerEvent::ALL {
        assert!(campaign.chronicle.count(event) > 0, "no {label}");
    }
}

#[test]
fn further_worlds_violate_nothing() {
    clean_campaign(1000, test_scale::cases(200));
}

#[test]
fn a_voter_that_is_elected_during_its_own_removal_does_not_block_the_group() {
    for seed in [6027, 9009, 9143, 11_572] {
        clean_campaign(seed, 1);
    }
}

#[test]
fn a_seed_repeats_its_world_wherever_a_campaign_begins() {
    let mut campaign = PeerCampaign::new(6);
    let first = campaign.run_next(true);
    let second = campaign.run_next(true);
    assert_eq!(second.chronicle.lines(), PeerCampaign::new(7).run_next(true).chronicle.lines());
    assert_ne!(second.chronicle.lines(), first.chronicle.lines());
}

#[test]
fn seven_peers_survive_the_loss_of_four_leaders_22_simulated_seconds_apart() {
    for seed in 0..8 {
        // The world takes a machine for good only if the last one is replaced by then.
        let report = run_peers(seed, 7, PeerFaultKind::Loss, &[22_000, 44_000, 66_000, 88_000]);
        assert_eq!(report.chronicle.count(PeerEvent::Loss), 4, "{:#?}", report.chronicle.lines());
        assert!(report.rested_after_ms <= Some(22_000), "{:#?}", report.chronicle.lines());
    }
}

#[test]
fn the_only_voter_of_two_peers_hands_the_cluster_over_when_it_stops() {
    for seed in 0..8 {
        let report = run_peers(seed, 2, PeerFaultKind::StopForGood, &[20_000]);
        assert_eq!(report.chronicle.count(PeerEvent::Release), 1, "{:#?}", report.chronicle.lines());
        assert_eq!(report.chronicle.count(PeerEvent::Loss), 1, "{:#?}", report.chronicle.lines());
    }
}

#[test]
fn a_rolling_restart_recruits_nobody() {
    const FORMED_MS: u64 = 60_000;
    for seed in 0..48_u8 {
        let peers = 2 + seed % 6;
        let zones = [1, 3][usize::from(seed / 6 % 2)];
        // A restart of the process, or a reboot that takes longer than `replace_after_ms`.
        let lasts_ms = [1000, 60_000][usize::from(seed / 12 % 2)];
        let voters = [3, 5][usize::from(seed / 24)];
        let turn_ms = |index: u8| FORMED_MS + u64::from(index) * (lasts_ms + 10_000);
        let plan = |index: u8| MachinePlan {
            kind: if index == 0 { MachineKind::Founder } else { MachineKind::Joiner },
            zone: Some(index % zones),
            place_us: 0,
            starts_at_ms: 0,
        };
        let restart = |index: u8| PeerFault {
            at_ms: turn_ms(index),
            awaits_change: false,
            kind: PeerFaultKind::Stop,
            target: FaultTarget::Machine(index.into()),
            lasts_ms,
        };
        let run = |restarts: u8| {
            let scenario = PeerScenario {
                seed: seed.into(),
                settings: RoleSettings { voters, ..RoleSettings::default() },
                machines: (0..peers).map(plan).collect(),
                faults: (0..restarts).map(restart).collect(),
                failures_per_million: 0,
                calm_at_ms: turn_ms(restarts),
            };
            let report = run_peer_world(&scenario, &|settings| Box::new(RoleKeeper::new(settings)), true);
            assert_eq!(report.violation, None, "{:#?}", report.chronicle.lines());
            report.chronicle
        };
        let rolled = run(peers);
        assert_eq!(rolled.count(PeerEvent::Release), u64::from(peers), "{:#?}", rolled.lines());
        assert_eq!(
            rolled.count(PeerEvent::Recruitment),
            run(0).count(PeerEvent::Recruitment),
            "{:#?}",
            rolled.lines()
        );
    }
}
