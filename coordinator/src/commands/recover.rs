//! Implements `coordinator recover`, which begins a new generation from a stopped survivor, or acknowledges the forks that
//! a recovery has left.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, Read},
    process::ExitCode,
};

use ledger::{DATABASE_FILE, time};
use serde::Serialize;
use serde_json::json;
use transport::{CertificateFiles, identity, state_lock};
use wire::generation::GenerationRequest;

use super::ledger_view;
use crate::{
    arguments::{Reach, Recover},
    client::{Client, Target, reach},
    exit::{CommandError, DONE},
    group::{
        launch,
        recovery::{
            Survivor,
            asking::{AskedCoordinator, ReportSurvey},
        },
    },
    server::{ServeError, room::ballast, state},
};

const ANSWER_BYTES_MAX: u64 = 64;

/// What a recovery keeps and may lose, as `--json` shows it.
#[derive(Serialize)]
struct RecoveryPlan {
    /// The number of the new generation, or `None` if none was begun.
    generation: Option<u64>,
    entries: u64,
    newest_entry_ms: u64,
    /// The size of each other member's ledger by its address, or `None` if it does not tell.
    others: BTreeMap<String, Option<u64>>,
    stops_older_members: bool,
}

pub(super) async fn run(arguments: Recover) -> Result<ExitCode, CommandError> {
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    client::refuse_on_spare(&state_dir)?;
    let refused = |reason: &str| CommandError::Input(format!("{} {reason}", state_dir.display()));
    let key = identity::load(&state_dir)?.filter(|_| state_dir.join(DATABASE_FILE).exists());
    let key = key.ok_or_else(|| {
        refused("holds no ledger with its key; run this on a member, or name it with --state-dir")
    })?;
    if arguments.acknowledge {
        return acknowledge(arguments).await;
    }
    let _lock = state_lock::lock_state_dir(&state_dir)
        .map_err(|_| refused("is in use; stop the coordinator or peer on this machine first"))?;
    ballast::drop_if_full(&state_dir);
    let survivor = Survivor::read(&state_dir, &key)?
        .ok_or_else(|| refused("belongs to no group, so there is nothing to recover; start it as usual"))?;
    let certificates = arguments.state.certificates.files()?.map(CertificateFiles::from);
    let owner = Target::of_owner(String::new(), &key, certificates);
    let refuse_beside_leader = async || match launch::find_leader(&survivor, &owner).await {
        Some(leader) => Err(CommandError::Input(format!(
            "another coordinator of the group leads, at {leader}, so there is nothing to recover; start a member as usual, or a backup with --join TOKEN"
        ))),
        None => Ok(()),
    };
    let mut survey = ReportSurvey::start(&owner, survivor.others.clone());
    refuse_beside_leader().await?;
    let read_plan = || {
        let ledger = ledger_view::open_stopped(&state_dir)?.checked()?.reader;
        let head = ledger.head()?.head;
        let newest = ledger.entry(head.tree.size.saturating_sub(1)).ok().flatten();
        Ok::<_, ServeError>(RecoveryPlan {
            generation: None,
            entries: head.tree.size,
            newest_entry_ms: newest.map_or(head.at_ms, |entry| entry.at_ms),
            others: survivor.others.iter().map(|address| (address.clone(), None)).collect(),
            stops_older_members: survivor.has_member_key(),
        })
    };
    let mut plan = read_plan()?;
    while let Some((_, report)) = survey.next().await {
        plan.others.insert(report.address, Some(report.entries));
    }
    plan.explain();
    if arguments.yes || is_confirmed() {
        if !arguments.yes {
            // The majority may have returned while the question waited.
            refuse_beside_leader().await?;
        }
        plan.generation = Some(survivor.begin_generation().await?);
    }
    if arguments.json {
        println!("{}", json!(plan));
    }
    let declined = || CommandError::Input("nothing was changed; answer `yes`, or give --yes".to_owned());
    let generation = plan.generation.ok_or_else(declined)?;
    if !arguments.json {
        println!("generation {generation} has begun; start this machine as usual, and it leads");
    }
    Ok(ExitCode::from(DONE))
}

impl RecoveryPlan {
    fn explain(&self) {
        eprintln!(
            "this ledger has {} entries, and the newest is from {}",
            self.entries,
            time(self.newest_entry_ms)
        );
        for (address, entries) in &self.others {
            match entries {
                None => eprintln!("the member at {address} does not tell its entries, and may have more"),
                Some(more) if *more > self.entries => {
                    eprintln!(
                        "warning: the member at {address} has {more} entries; recover there to lose fewer"
                    );
                }
                Some(entries) => eprintln!("the member at {address} has {entries} entries"),
            }
        }
        eprintln!(
            "all later verdicts, agreed values and revocations will be lost, and a lock may be granted twice"
        );
        if self.stops_older_members {
            eprintln!("members that still run go on deciding until they hear of the recovery");
        } else {
            eprintln!(
                "this directory has no member's key, like every backup: it stops no other member, and yields if their group \
                 leads again"
            );
        }
    }
}

fn is_confirmed() -> bool {
    eprintln!("begin a new generation from this ledger? [yes/no]");
    let mut answer = String::new();
    let is_read = io::stdin().lock().take(ANSWER_BYTES_MAX).read_line(&mut answer).is_ok();
    is_read && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}

/// Acknowledges the forks of which `status` warns on this machine.
async fn acknowledge(arguments: Recover) -> Result<ExitCode, CommandError> {
    let target = reach::target(&Reach { coordinator: None, state: arguments.state })?;
    let client = Client::connect_read_only(&target).await?;
    let forks = client.health().await?.forks;
    let address = client.connection().remote_address().to_string();
    client.close().await;
    if !forks.is_empty() {
        let request = GenerationRequest::Acknowledge(forks.iter().map(|fork| fork.id).collect());
        let asked = async { AskedCoordinator::dial(&target, &address).await?.holds(request).await };
        if !asked.await.map_err(|error| CommandError::Broken(error.to_string()))? {
            let reason =
                format!("the coordinator at {address} cannot store the acknowledgement; look at its log");
            return Err(CommandError::refused(reason));
        }
    }
    if arguments.json {
        let forks = forks.iter().map(|fork| json!({ "address": fork.address, "kept": fork.kept }));
        println!("{}", json!({ "acknowledged": forks.collect::<Vec<_>>() }));
    } else if forks.is_empty() {
        println!("there is nothing to acknowledge");
    } else {
        for fork in &forks {
            println!("acknowledged: {}", fork.title());
        }
    }
    Ok(ExitCode::from(DONE))
}
