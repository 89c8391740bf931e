//! Starts processes that serve one caller and end with it: to measure a card, or to screen one.

use std::sync::Arc;

use cli::worker_args::GpuDrivingArgs;
use gpu::screening::CardScreeningOptions;
use job::screening::UntestedPart;
use screening::{RoundSeed, ScreeningTest, UnitTester, UnitTrouble};

use super::{
    failure::CardFailure,
    listing::ListedAdapter,
    process::{CardChannel, CardProcess},
    protocol::{CardReply, CardRequest, CardSelection},
};

/// Opens a card without testing it.
pub(crate) fn open(adapter: &ListedAdapter, settings: GpuDrivingArgs) -> Result<CardChannel, CardFailure> {
    let channel =
        CardProcess::start(&adapter.device_name, settings, Box::new(|_, _, _| {}))?.main_channel(None);
    let selection = CardSelection { adapter: adapter.clone(), threads: None, flips_bits: false };
    channel.ask(&CardRequest::Select(selection.into()))?;
    Ok(channel)
}

pub(crate) fn open_tester(
    adapter: &ListedAdapter,
    settings: GpuDrivingArgs,
    options: CardScreeningOptions,
) -> Result<Box<dyn UnitTester>, UnitTrouble> {
    let channel = open(adapter, settings)?;
    let CardReply::Tests(plan) = channel.ask(&CardRequest::OpenTester(options))? else {
        return Err(channel.unexpected().into());
    };
    Ok(Box::new(RemoteTester { channel, tests: plan.tests(), untested: plan.untested }))
}

/// The card's process runs the rounds, and this one computes their references.
struct RemoteTester {
    channel: CardChannel,
    tests: Vec<Arc<dyn ScreeningTest>>,
    untested: Vec<UntestedPart>,
}

impl UnitTester for RemoteTester {
    fn tests(&self) -> &[Arc<dyn ScreeningTest>] {
        &self.tests
    }

    fn untested(&self) -> Vec<UntestedPart> {
        self.untested.clone()
    }

    fn run(&mut self, test: usize, round: RoundSeed, words: &mut Vec<u64>) -> Result<(), UnitTrouble> {
        words.clear();
        let request = CardRequest::TestRound { test, seed: round.seed, number: round.number };
        let CardReply::Words(found) = self.channel.ask(&request)? else {
            return Err(self.channel.unexpected().into());
        };
        *words = found;
        Ok(())
    }
}

impl From<CardFailure> for UnitTrouble {
    fn from(failure: CardFailure) -> Self {
        Self(failure.message)
    }
}
