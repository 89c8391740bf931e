//! Builds one seed for each kind of network message.

use transport::Opening;
use wire::{
    agreed::{AgreedValue, ChangeScope, Deletion},
    ballot::Ballot,
    bundle::{BallotBundle, BundleItem},
    cosigned::Cosignature,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    generation::{GenerationRequest, GenerationResponse},
    group::{GroupRequest, GroupResponse, LeaderStatus},
    head::{Head, ProvenEntry},
    health::Health,
    identity::{NodeId, SecretKey},
    ids::JobId,
    merkle::{AuditPath, TreeRoot},
    message::{
        AuditOrder, BlobName, BlobReply, BlobRequest, CoordinatorMessage, EngineIntroduction, EntrySelection,
        Hello, Introduction, JobMatch, Lease, Request, Response, ScreeningOrder, Welcome, WorkerIntroduction,
        WorkerMessage,
    },
    open_vote::{AnswerSupport, NamedVoter, OpenAnswer, OpenVote},
    refusal::{Refusal, RefusalCode},
    status::{
        ClientStatus, EngineStanding, JobProgress, JobStatus, Liveness, MemberStatus, QuarantineStatus,
        ResultsUsage, WorkerStatus,
    },
    timeline::TimelineQuery,
    token::{Credential, Grant, Role, Token},
    topology::CoreTopology,
    unit::{Unit, VotedJob, VotingHour, WorkerActivity},
};

use super::{coordinator, generations, live_work, peers, records, screenings, worker};

#[must_use]
pub fn token(role: Role) -> Token {
    let grant = Grant { role, operator: "alice".to_owned(), expires_unix_s: 2_000_000_000 };
    Token::issue("coordinator.example:4747".to_owned(), &coordinator(), grant)
}

#[must_use]
pub fn hellos() -> Vec<Hello> {
    let worker = WorkerIntroduction {
        units: screenings::units(),
        name: "w1".to_owned(),
        engines: vec![EngineIntroduction { engine: Engine::Cpu, device: "a processor".to_owned() }],
        build: "0.1.0".to_owned(),
        slots: 4,
        resumes: vec![records::replica(); 2],
        memory_bytes: Some(1 << 30),
        capabilities: job::task::worker_capabilities(&[]),
        wrong_cards: Vec::new(),
        drops_caches: false,
        continuity: wire::message::WorkerContinuity::default(),
        topology: CoreTopology::default(),
    };
    let credential = Some(Credential::from(&token(Role::Worker)));
    vec![
        Hello::new(credential, Introduction::Worker(worker)),
        Hello::new(None, Introduction::Client),
        Hello::new(Some(peers::pass()), Introduction::Peer(peers::introduction())),
        Hello::new(None, Introduction::Gossip),
        Hello::new(None, Introduction::Keys(peers::key_request())),
    ]
}

#[must_use]
pub fn welcomes() -> Vec<Welcome> {
    vec![
        Welcome::Accepted {
            operator: "alice".to_owned(),
            heartbeat_ms: 1000,
            coordinators: vec!["a:1".to_owned()],
            knows_pauses: true,
        },
        Welcome::Refused {
            reason: "the coordinator is full".to_owned(),
            temporary: true,
            coordinators: Vec::new(),
            code: RefusalCode::Unavailable,
        },
    ]
}

#[must_use]
pub fn worker_messages() -> Vec<WorkerMessage> {
    let replica = records::replica();
    let compute_us = 10;
    let outcome = records::outcomes().first().map(job::outcome::Outcome::to_bytes);
    let mut messages = vec![
        WorkerMessage::Failed {
            replica,
            reason: "no such formula".to_owned(),
            code: Some(RefusalCode::Other),
            yielded: false,
        },
        WorkerMessage::Heartbeat {
            draining: false,
            paused: false,
            stderr: Vec::new(),
            load: Some(live_work::load()),
            details: live_work::details(),
            in_progress: vec![(replica, 500), (replica, 1000)],
        },
        WorkerMessage::Corrected { replica, digest: Digest([4; 32]) },
        WorkerMessage::Goodbye,
    ];
    let key = SecretKey::from_seed(&[1; 32]);
    let items = |outcome: &Option<Vec<u8>>| -> Vec<BundleItem<Ballot>> {
        let ballots =
            records::ballots().into_iter().map(|signed| Ballot { worker: key.node_id(), ..signed.ballot });
        ballots
            .map(|ballot| BundleItem {
                ballot,
                outcome: outcome.clone(),
                compute_us,
                unit: outcome.as_ref().map(|_| Unit::Gpu(1)),
                idle_card: outcome.is_none().then_some(wire::idle_card::IdleCardCause::CoresFaster),
            })
            .collect()
    };
    let with_outcome = items(&outcome);
    let without = items(&None);
    for items in [with_outcome[..1].to_vec(), with_outcome, without] {
        messages.push(WorkerMessage::Cast(BallotBundle::sign(items, &key)));
    }
    messages
}

#[must_use]
pub fn coordinator_messages() -> Vec<CoordinatorMessage> {
    let replica = records::replica();
    let lease = |task| Lease {
        question: false,
        cpu_suffices: false,
        compare_at: None,
        ticket: None,
        replica,
        engine: Engine::Gpu,
        formula: Formula::Chudnovsky,
        lease_ms: 60_000,
        quorum: 2,
        audit: Some(AuditOrder {
            outcome: records::replica().task.0,
            prover: super::worker(2).node_id(),
            formula: Formula::Ramanujan,
        }),
        witness: true,
        task,
    };
    let tasks = records::tasks()
        .into_iter()
        .map(|task| CoordinatorMessage::Lease(vec![lease(Some(task.to_bytes()))]));
    let mut messages: Vec<_> = tasks.collect();
    messages.extend([
        CoordinatorMessage::Lease(vec![lease(None), lease(Some(vec![1, 2]))]),
        CoordinatorMessage::Cancel { replicas: vec![replica, replica] },
        CoordinatorMessage::Counted { replicas: vec![replica, replica] },
        CoordinatorMessage::Correct { replica, accepted: Digest([5; 32]) },
        CoordinatorMessage::Screening { replica, order: ScreeningOrder::Finish },
        CoordinatorMessage::Quarantines { mark: 3 },
        CoordinatorMessage::Pace { heartbeat_ms: 8000 },
        CoordinatorMessage::Avoid { units: vec![Unit::Core(1), Unit::Gpu(0)] },
    ]);
    messages
}

#[must_use]
pub fn requests() -> Vec<Request> {
    let job = JobId([1; 16]);
    vec![
        Request::Submit {
            is_question: Some(true),
            answers: Some(4),
            user: 0,
            job_bytes: 100,
            file_bytes: Some(200),
            follow: true,
            nonce: [5; 16],
        },
        Request::Watch(job),
        Request::Abandon(job),
        Request::Status,
        Request::Piece { digest: Digest([6; 32]), length_bytes: 9 },
        Request::Workers,
        Request::Archive { directory: "/archive".to_owned(), before_ms: 7 },
        Request::Result { job, file: true, brief: true, awaited: false, certified: true, interim: true },
        Request::Certificate { job, abridged: true, awaited: true },
        Request::Revoke(NodeId([3; 32])),
        Request::Clients,
        Request::Remove(vec![NodeId([3; 32]), NodeId([4; 32])]),
        Request::Readmit(NodeId([3; 32])),
        Request::ReadmitUnit { worker: NodeId([3; 32]), unit: wire::unit::Unit::Gpu(1) },
        Request::Forget(job),
        Request::Room,
        Request::Ledger,
        Request::Propose { key: "team/budget".to_owned(), value: "12".to_owned(), if_version: Some(3) },
        Request::Agreed("team/budget".to_owned()),
        Request::FollowAgreed("team/".to_owned()),
        Request::FollowLedger {
            copy: TreeRoot { size: 7, root: Digest([8; 32]) },
            awaited_bytes: 9,
            reads_units: true,
            reads_participants: true,
            entry_level: wire::limits::ENTRY_LEVEL,
        },
        Request::Members,
        Request::Peers,
        Request::RotateKey,
        Request::Dismiss("a:1".to_owned()),
        Request::Promote("a:1".to_owned()),
        Request::Health,
        Request::Units(Some(NodeId([3; 32]))),
        Request::Activity(NodeId([3; 32])),
        Request::FinishScreening(job),
        Request::HandOver("a:1".to_owned()),
        Request::FindJob("pi".to_owned()),
        Request::List(EntrySelection {
            job: None,
            from: 1,
            last: Some(2),
            reads_units: true,
            reads_participants: true,
            entry_level: wire::limits::ENTRY_LEVEL,
        }),
        Request::Entry(Some(7)),
        Request::ListAgreed("team/".to_owned()),
        Request::AgreedHistory { prefix: "team/".to_owned(), from: 7 },
        Request::Delete { key: "team/budget".to_owned(), if_version: Some(3) },
        Request::Changes {
            prefix: "team/".to_owned(),
            scope: ChangeScope::Watch { deletions_from: Some(7) },
        },
        Request::Submission(JobId([3; 16])),
        Request::Timeline(TimelineQuery { span_ms: 60_000, job: Some(JobId([3; 16])), worker: None }),
        Request::Replicas { job: JobId([3; 16]), task: 7 },
        Request::Work(JobId([3; 16])),
        Request::Outline(JobId([3; 16])),
        Request::OpenVotes(JobId([3; 16])),
        Request::Verdicts { job: JobId([3; 16]), after_entries: 7, awaited: true },
        Request::Outcomes { job: JobId([3; 16]), digests: vec![Digest([4; 32])], awaited: true },
    ]
    .into_iter()
    .chain(super::participants::requests())
    .collect()
}

/// The `LeaderStatus` message of a follower and of a leader.
#[must_use]
pub fn leader_statuses() -> Vec<LeaderStatus> {
    let coordinators = vec!["a:1".to_owned(), "b:2".to_owned()];
    vec![
        LeaderStatus::default(),
        LeaderStatus { leads: true, term: 3, coordinators, is_superseded: false, is_crowded: true },
    ]
}

#[must_use]
pub fn group_requests() -> Vec<GroupRequest> {
    let file = BlobName::Outcome(Digest([5; 32]));
    let ledger = TreeRoot { size: 7, root: Digest([8; 32]) };
    vec![
        GroupRequest::Log { length_bytes: 9 },
        GroupRequest::Key,
        GroupRequest::Admit { member: 1, address: "a:1".to_owned(), ledger, votes: false },
        GroupRequest::Keep { file, from: 2 },
        GroupRequest::Files,
        GroupRequest::Generation(GenerationRequest::Report(Some(generations::report()))),
        GroupRequest::Greet(Box::default()),
        GroupRequest::Cosign(ledger),
        GroupRequest::Probe { member: 1, address: "a:1".to_owned() },
        GroupRequest::Campaign { term: 2 },
        GroupRequest::Memory(Digest([9; 32])),
    ]
}

#[must_use]
pub fn group_responses() -> Vec<GroupResponse> {
    let tree = TreeRoot { size: 7, root: Digest([8; 32]) };
    let members = [1, 2].into();
    let signed = Cosignature::new(&worker(1), coordinator().node_id(), tree, &members);
    vec![
        GroupResponse::Log(vec![1, 2, 3]),
        GroupResponse::Key([4; 32]),
        GroupResponse::Done,
        GroupResponse::Wait,
        GroupResponse::Generation(GenerationResponse::Report(generations::report())),
        GroupResponse::Greeted { greeting: Box::default(), last_index: Some(1), original: None },
        GroupResponse::Refused("why".to_owned()),
        GroupResponse::Files { length_bytes: 9, is_complete: true },
        GroupResponse::Cosigned(signed),
        GroupResponse::Probed {
            now_ms: 1,
            moved_to: Some("a:1".to_owned()),
            disk: Some(wire::disk::DiskFigures::default()),
            reads_units: true,
            reads_participants: true,
            entry_level: wire::limits::ENTRY_LEVEL,
            tcp: None,
        },
        GroupResponse::Memory { length_bytes: 9, entries: 7 },
    ]
}

#[must_use]
pub fn responses() -> Vec<Response> {
    let job = JobId([1; 16]);
    let progress = JobProgress { waiting: Some("for a worker".to_owned()), ..JobProgress::starting() };
    let status = JobStatus {
        rates: live_work::rates(),
        question: Some(false),
        conclusion: Some(job::plan::unknown_conclusion("the value was removed")),
        outvoted: Vec::new(),
        job,
        name: "pi-digits".to_owned(),
        owner: "ada".to_owned(),
        progress: progress.clone(),
        age_ms: 5,
    };
    let worker = WorkerStatus {
        load: Some(live_work::load()),
        rates: live_work::rates(),
        faulty_units: screenings::unit_statuses(),
        failing: Some(wire::status::WorkerFailures {
            tasks: 3,
            reason: "a full disk".to_owned(),
            rest_ms: Some(9),
        }),
        draining: false,
        paused: false,
        worker: NodeId([3; 32]),
        name: "w1".to_owned(),
        operator: "alice".to_owned(),
        engines: vec!["cpu (a processor)".to_owned(), "gpu (a card)".to_owned()],
        build: "0.1.0".to_owned(),
        memory_bytes: Some(1 << 30),
        connected: true,
        liveness: Liveness::Suspect,
        leases: 1,
        ballots: 2,
        dissents: 3,
        equivocations: 4,
        broken_seals: 5,
        bundles: 6,
        sent_bytes: 7,
        received_bytes: 8,
        standing: vec![EngineStanding {
            broken_seals: 0,
            awaits_test: Some("its kind of device".to_owned()),
            engine: Engine::Gpu,
            confirmed: 9,
            dissents: 10,
            failed_audits: 11,
            equivocations: 12,
            error_ppm: 13,
            error_ppm_max: 14,
            quarantine: Some(QuarantineStatus { reason: "why".to_owned(), right_in_a_row: 15, needed: 16 }),
        }],
    };
    let client = ClientStatus {
        share: 1,
        client: NodeId([3; 32]),
        operator: "alice".to_owned(),
        since_ms: 1,
        connected: true,
    };
    let agreed = AgreedValue {
        key: "team/budget".to_owned(),
        value: "12".to_owned(),
        version: 4,
        by: NodeId([3; 32]),
        at_ms: 5,
        position: 6,
    };
    let tree = TreeRoot { size: 7, root: Digest([8; 32]) };
    let head = Head { coordinator: coordinator().node_id(), tree, at_ms: 9 };
    let path = AuditPath { position: 6, siblings: vec![Digest([1; 32]), Digest([2; 32])] };
    let proof = ProvenEntry { head: head.sign(&coordinator()), path, entry: vec![1, 2, 3] };
    vec![
        Response::Submitted(job),
        Response::Progress(progress),
        Response::Status(vec![status.clone(), status]),
        Response::Workers(vec![worker.clone(), worker]),
        Response::Archived(wire::message::Archived { entries: 128, files: 1, bytes: 9 }),
        Response::Job { submitted_bytes: 9, file_bytes: Some(7) },
        Response::Context { length_bytes: 9 },
        Response::MissingPieces(vec![Digest([6; 32])]),
        Response::View { length_bytes: 9 },
        Response::OpenVotes(vec![open_vote()]),
        Response::Verdicts { length_bytes: 40 },
        Response::Outcome { length_bytes: 40 },
        Response::Result {
            job_bytes: 3,
            file_bytes: None,
            brief_bytes: 5,
            report_bytes: 1,
            ballots_bytes: 2,
            answers: Some(4),
            tasks: 4,
        },
        Response::Certificate { length_bytes: 9 },
        Response::Entry(Box::new(proof.clone())),
        Response::Ledger { length_bytes: 10 },
        Response::Stretch { length_bytes: 11 },
        Response::Subscribed,
        Response::Units(screenings::unit_statuses()),
        Response::Activity(activity()),
        Response::Deleted(Deletion { key: "a".to_owned(), version: 4, by: agreed.by, at_ms: 5, position: 7 }),
        Response::Agreed { value: agreed.clone(), proof: None },
        Response::Agreed { value: agreed, proof: Some(Box::new(proof)) },
        Response::Done,
        Response::Health(
            Health { clock_offsets_ms: [("a:1".to_owned(), -1)].into(), ..Health::default() }.into(),
        ),
        Response::Match(JobMatch::Name { count: 2, newest: JobId([1; 16]) }),
        Response::Peers(peers::statuses()),
        Response::Members(vec![MemberStatus {
            number: 1,
            address: "a:1".to_owned(),
            leads: true,
            votes: true,
            term: 2,
            behind: 3,
            reached: true,
        }]),
        Response::Room(ResultsUsage { held_bytes: 1, keep_bytes: 2, removed: 3 }),
        Response::Error("no such job".to_owned()),
        Response::Refused(Refusal { code: RefusalCode::UnknownJob, reason: "no such job".to_owned() }),
        Response::Clients(vec![client.clone(), client]),
    ]
    .into_iter()
    .chain(super::participants::responses())
    .collect()
}

fn activity() -> WorkerActivity {
    let job = VotedJob { job: JobId([1; 16]), name: "pi".to_owned(), ballots: 2, dissents: 1, last_ms: 3 };
    WorkerActivity { hours: vec![VotingHour { from_ms: 0, ballots: 2, dissents: 1 }], jobs: vec![job] }
}

fn open_vote() -> OpenVote {
    let name = "ada".to_owned();
    let operator = "alice".to_owned();
    let voter = NamedVoter { name, operator, engine: Engine::Cpu, formula: Formula::Direct };
    let support =
        AnswerSupport { ballots: 1, ballots_needed: 2, audits: 0, audits_needed: 1, audits_failed: 0 };
    let answers = vec![OpenAnswer { support, voters: vec![voter.clone()] }];
    OpenVote { task: 3, summary: "expression 4".to_owned(), answers, computing: vec![voter] }
}

/// Requests for several kinds of blob, and both possible replies.
#[must_use]
pub fn blobs() -> (Vec<BlobRequest>, Vec<BlobReply>) {
    let digest = Digest([6; 32]);
    let names = [
        BlobName::Task(digest),
        BlobName::Outcome(digest),
        BlobName::Certificate(JobId([1; 16]), 7),
        BlobName::Head,
        BlobName::AttachedFile(digest),
        BlobName::Holders { piece: digest, port: 7 },
        BlobName::Worker(NodeId([2; 32])),
    ];
    let requests = names.into_iter().map(|blob| BlobRequest { blob, offset: 1 << 40 }).collect();
    (requests, vec![BlobReply::Found { length_bytes: u64::MAX }, BlobReply::Absent])
}

/// The first message of each kind of stream.
#[must_use]
pub fn openings() -> Vec<Opening> {
    let hellos = hellos().into_iter().map(Opening::Control);
    let requests = requests().into_iter().map(Opening::Request);
    let of_group = group_requests().into_iter().map(Opening::Group);
    hellos.chain(requests).chain(blobs().0.into_iter().map(Opening::Blob)).chain(of_group).collect()
}
