//! Implements `coordinator digits`, which prints the decimals of a constant, and the tip that leads to it.

use std::{io, process::ExitCode};

use clap::error::{ContextKind, ErrorKind};
use cli::interrupted;
use serde_json::json;
use transport::task;

use super::submit::{self, Awaiting, JobEnd};
use crate::{
    arguments::DigitsArgs,
    client::{
        digits_request::{DigitsRequest, SUGGESTED_DECIMALS, advice, constant_in, parse_decimals},
        follow::Delivery,
    },
    exit::{CommandError, INTERRUPTED},
};

/// The flags with which people try to ask for a number of decimals.
const PRECISION_FLAGS: [&str; 4] = ["--decimals", "--digits", "--precision", "--places"];

pub(super) async fn run(arguments: DigitsArgs) -> Result<ExitCode, CommandError> {
    let DigitsArgs { constant, decimals, equals, two_formulas, json, run } = arguments;
    let mut request = DigitsRequest { constant, decimals, equals };
    for note in request.respell() {
        eprintln!("note: {note}");
    }
    let awaiting = Awaiting { is_detached: false, json };
    // The liar is there to be outvoted, and an audit might never give it the task.
    let audited = if two_formulas || run.embedded_liar { None } else { request.audited_job()? };
    let JobEnd { code, held } =
        submit::deliver(request.checked_job()?, audited, &run, awaiting, Delivery::Value).await?;
    let Some(mut held) = held else { return Ok(code) };
    held.summary["constant"] = json!(request.constant);
    held.summary["equals"] = json!(request.equals);
    held.summary["decimals"] = json!(decimals);
    let printing = task::spawn_blocking(move || if json { held.print_json() } else { held.print() });
    tokio::select! {
        printed = printing => {
            printed.map_err(|error| CommandError::Runtime(io::Error::other(error)))??;
            Ok(code)
        }
        () = interrupted() => {
            eprintln!("interrupted; what was printed is incomplete");
            Ok(ExitCode::from(INTERRUPTED))
        }
    }
}

/// Returns the right command if a wrong one asks for decimals, as `pi 1000` and `submit pi-digits --decimals 5000` do.
pub(super) fn usage_tip(error: &clap::Error, words: &[&str]) -> Option<String> {
    let command = *words.first()?;
    let words: Vec<&str> = words
        .iter()
        .copied()
        .flat_map(|word| word.splitn(if word.starts_with("--") { 2 } else { 1 }, '='))
        .collect();
    let decimals = words.windows(2).find_map(|pair| {
        let is_of_other_flag = pair[0].starts_with("--") && !PRECISION_FLAGS.contains(&pair[0]);
        parse_decimals(pair[1]).ok().filter(|_| !is_of_other_flag)
    });
    let constant =
        || words.iter().filter(|word| parse_decimals(word).is_err()).find_map(|word| constant_in(word));
    let culprit = error.get(ContextKind::InvalidArg).map_or_default(ToString::to_string);
    let is_known = |flag: &str| command == "ask" && flag == "--digits";
    let has_precision_flag = words.iter().any(|word| PRECISION_FLAGS.contains(word) && !is_known(word));
    let constant = match (error.kind(), command) {
        (ErrorKind::InvalidSubcommand, _) if decimals.is_some() => constant()?,
        (ErrorKind::InvalidSubcommand, _) => constant_in(command)?,
        (ErrorKind::ValueValidation, "ask") if decimals.is_some() && culprit.starts_with("--digits") => {
            constant()?
        }
        (ErrorKind::UnknownArgument, "ask") if has_precision_flag && constant().is_none() => {
            return Some("`--digits N` compares the sides to N significant digits".to_owned());
        }
        (ErrorKind::UnknownArgument, "submit" | "ask" | "digits") if has_precision_flag => {
            constant().unwrap_or_else(|| "CONSTANT".to_owned())
        }
        (ErrorKind::UnknownArgument, "submit" | "ask") if parse_decimals(&culprit).is_ok() => constant()?,
        // The constant and the decimals are swapped.
        (ErrorKind::ValueValidation, "digits") if decimals.is_some() && !culprit.starts_with('-') => {
            constant()?
        }
        _ => return None,
    };
    Some(advice(&constant, decimals.unwrap_or(SUGGESTED_DECIMALS)))
}
