//! Implements the job kind `squares`, which tests whether the first squares add up to a given sum.

use std::{fmt, io, sync::Arc};

use serde::{Deserialize, Serialize};
use wire::{
    conclusion::{AnswerCounts, Conclusion, ConclusionKind},
    limits::OUTCOME_OVERHEAD_BYTES_MAX,
};

use crate::{
    answers::Version,
    capability::{Capability, Need},
    file::{JobFaults, JobFileErrors, JobKeys, Section, TableWriter},
    kinds::{
        Outcome, Task,
        traits::{Assembler, Assessment, OutcomeKind, Table, TaskKind, TaskList, WorkKind},
    },
    policy::TaskMethods,
    value::{AnswerClass, ValueForm, ValueWriter},
};

/// Keeps the tasks away from the workers of earlier releases.
static CAPABILITY: Capability = Capability { name: "squares", newest: 1, switch: None };

/// The number of squares in a task.
const BLOCK: u64 = 100;
const BLOCKS_MAX: u64 = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Squares {
    blocks: u64,
    sum: u64,
}

/// The squares of the numbers from `first` to `last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SquareBlock {
    pub first: u64,
    pub last: u64,
}

/// The sum of a block, modulo 2^64.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockSum(pub u64);

impl Table for Squares {
    const KEYS: JobKeys = JobKeys { table: "squares", known: &["blocks", "sum"] };
    const EXAMPLE: &'static str = "a table [squares] with `blocks` and `sum`";
    const METHODS: TaskMethods = TaskMethods { formulas: 1, engines: 1, audited: 0 };
    const CAPABILITIES: &'static [&'static Capability] = &[&CAPABILITY];

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        let blocks = section.integer("blocks", 1..=BLOCKS_MAX, "`blocks = 10`", faults).or(1);
        let sum = section.integer("sum", 0..=u64::MAX, "`sum = 338_350`", faults).or(0);
        Some(Self { blocks: blocks?, sum: sum? })
    }
}

impl WorkKind for Squares {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        Self::METHODS
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Assessment
    }

    fn write(&self, table: &mut TableWriter) {
        table.plain("blocks", self.blocks);
        table.plain("sum", self.sum);
    }

    fn plan(&self, _file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(*self))
    }
}

impl TaskList for Squares {
    fn count(&self) -> u64 {
        self.blocks
    }

    fn task(&self, index: u64) -> Option<Task> {
        (index < self.blocks)
            .then(|| SquareBlock { first: index * BLOCK + 1, last: (index + 1) * BLOCK }.into())
    }

    fn summary(&self, index: u64) -> Option<String> {
        (index < self.blocks).then(|| format!("block {} of squares", index + 1))
    }

    fn difference(&self, index: u64, _accepted: &Outcome, other: &Outcome) -> Option<String> {
        self.summary(index).filter(|_| matches!(other, Outcome::BlockSum(_)))
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(SquareTotal { claimed: self.sum, computed: Some(0), blocks_left: self.blocks })
    }
}

impl TaskKind for SquareBlock {
    fn subject(&self) -> String {
        format!("the squares of {} to {}", self.first, self.last)
    }

    fn outcome_bytes_max(&self) -> u64 {
        OUTCOME_OVERHEAD_BYTES_MAX
    }

    fn needs(&self) -> Vec<Need> {
        vec![CAPABILITY.at_least(1)]
    }
}

impl OutcomeKind for BlockSum {
    fn mismatch_message(&self) -> &'static str {
        "a sum of squares where none was asked for"
    }

    fn falsified(&self) -> Outcome {
        Self(self.0 ^ 1).into()
    }
}

#[derive(Debug, Clone, Copy)]
struct SquareTotal {
    claimed: u64,
    /// `None` if a block has no outcome.
    computed: Option<u64>,
    blocks_left: u64,
}

impl Assembler for SquareTotal {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        self.computed = match outcome {
            Some(Outcome::BlockSum(BlockSum(sum))) => self.computed.map(|total| total.wrapping_add(*sum)),
            _ => None,
        };
        self.blocks_left -= 1;
        if self.blocks_left > 0 {
            return Ok(());
        }
        value.bytes(AnswerClass::Value, self.to_string().as_bytes())
    }

    fn conclusion(&self, _counts: &AnswerCounts) -> Conclusion {
        let kind = match self.is_right() {
            Some(true) => ConclusionKind::Holds,
            Some(false) => ConclusionKind::DoesNotHold,
            None => ConclusionKind::Undecided,
        };
        Conclusion::new(kind, self.sentence())
    }

    fn assessment(&self) -> Option<Box<dyn Assessment>> {
        Some(Box::new(*self))
    }
}

impl Assessment for SquareTotal {
    fn json_key(&self) -> &'static str {
        "squares"
    }

    fn details(&self) -> serde_json::Value {
        serde_json::json!({ "claimed": self.claimed, "computed": self.computed })
    }

    fn subject(&self) -> &str {
        "the sum"
    }

    fn is_right(&self) -> Option<bool> {
        self.computed.map(|computed| computed == self.claimed)
    }

    fn sentence(&self) -> String {
        match self.computed {
            Some(computed) => format!("the squares add up to {computed}"),
            None => "undecided: a block is missing".to_owned(),
        }
    }

    fn method(&self) -> String {
        "every square was added".to_owned()
    }

    fn worth(&self) -> String {
        "the sum is exact".to_owned()
    }

    fn is_fault_located(&self) -> bool {
        false
    }
}

impl fmt::Display for SquareTotal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.sentence())
    }
}
