//! Runs every fuzz target on mutated inputs: a few thousand in the ordinary tests, and a million in the long
//! tests.
//!
//! Inputs come from a seeded mutator, so the number in a failure message reproduces the input. No input may
//! cause a panic, exceed the memory bound or, in the long tests, the bound on CPU time.

mod bounded;
mod libfuzzer;
mod runner;

use runner::FuzzRunner;

/// The number of inputs in an ordinary test, at the scale 1.
const FEW: u64 = 4_000;
/// The number of inputs in a long test.
const MANY: u64 = 1_000_000;

macro_rules! no_input_breaks {
    ($($name:ident: $target:literal,)*) => {
        mod no_input_breaks {
            use super::{FEW, FuzzRunner};

            $(#[test]
            fn $name() {
                FuzzRunner::of($target).run(test_scale::cases(FEW));
            })*
        }

        mod no_input_of_a_million_breaks {
            use super::{MANY, FuzzRunner};

            $(#[test]
            #[ignore = "long: up to some minutes"]
            fn $name() {
                FuzzRunner::of($target).watching_time().run(MANY);
            })*
        }

        #[test]
        fn every_target_is_tried() {
            let tried = [$($target),*];
            let all: Vec<&str> = fuzz::targets::ALL.iter().map(|target| target.name).collect();
            assert_eq!(tried.as_slice(), all.as_slice());
        }
    };
}

no_input_breaks! {
    the_reader_of_frames: "frames",
    the_decoder_of_openings: "openings",
    the_decoder_of_hellos: "hellos",
    the_decoder_of_welcomes: "welcomes",
    the_decoder_of_worker_messages: "worker_messages",
    the_decoder_of_coordinator_messages: "coordinator_messages",
    the_decoder_of_requests: "requests",
    the_decoder_of_responses: "responses",
    the_decoder_of_blob_replies: "blob_replies",
    the_decoder_of_standings: "standings",
    the_decoder_of_group_responses: "group_responses",
    the_decoder_of_write_batches: "write_batches",
    the_decoder_of_prefix_updates: "prefix_updates",
    the_decoder_of_timelines: "timelines",
    the_decoder_of_the_work_of_jobs: "job_work",
    the_decoder_of_peer_reports: "peer_reports",
    the_decoder_of_peer_orders: "peer_orders",
    the_decoder_of_gossip: "gossip",
    the_check_of_rosters: "rosters",
    responses_about_the_key: "key_responses",
    the_decoder_of_tasks: "tasks",
    the_decoder_of_outcomes: "outcomes",
    the_check_of_ballots: "ballots",
    the_check_of_tree_paths: "tree_paths",
    the_decoder_of_ledger_entries: "ledger_entries",
    the_check_of_ledger_heads: "ledger_heads",
    the_check_of_key_chains: "key_chains",
    the_check_of_task_certificates: "task_certificates",
    the_check_of_job_certificates: "job_certificates",
    the_check_of_signed_lies: "signed_lies",
    the_parser_of_job_files: "job_files",
    the_parser_of_expressions: "expressions",
    the_parser_of_range_bodies: "range_bodies",
    the_reader_of_definitions: "definitions",
    the_parser_of_expression_files: "expression_files",
    the_parser_of_tokens: "tokens",
    the_decoder_of_token_contents: "token_contents",
    the_parser_of_names: "names",
    the_parser_of_reports: "reports",
    the_parser_of_printed_heads: "printed_heads",
    the_reader_of_digit_files: "digit_files",
    the_planner_of_claims: "claim_manifests",
    the_planner_of_screenings: "worker_lists",
    the_judge_of_reports: "machine_reports",
    the_host_of_programs: "host_calls",
    the_reader_of_tree_indexes: "tree_indexes",
    the_reader_of_wheels: "wheels",
    the_reader_of_scripts: "scripts",
    the_reader_of_packed_programs: "packed_programs",
    the_parser_of_closed_forms: "closed_forms",
    the_parser_of_tables: "value_tables",
    the_reader_of_report_pages: "report_pages",
}
