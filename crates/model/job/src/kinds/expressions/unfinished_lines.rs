//! Words the bounds of a job's unfinished searches, and lists the work that is left.

use std::{collections::BTreeMap, ops::Range};

use wire::{
    conclusion::{Conclusion, SearchBound},
    limits::{BOUND_CONTINUATION_BYTES_MAX, BOUND_HITS_BYTES_MAX, SEARCH_HITS_SHOWN_MAX, SEARCHES_SHOWN_MAX},
    thousands::{counted, with_commas},
};

use super::{
    ExpressionSource, Expressions,
    settled_prefix::{SettledSearch, sought},
    shared_line::PlanRules,
    split::ExpressionSplit,
};
use crate::{file::quoted, kinds::traits::Remainder};

/// Lines are counted from 0.
#[derive(Debug, Default)]
pub(super) struct UnfinishedLines {
    searches: BTreeMap<u32, SettledSearch>,
}

impl UnfinishedLines {
    pub(super) fn add(&mut self, line: u32, search: Option<SettledSearch>) {
        self.searches.extend(search.map(|search| (line, search)));
    }

    pub(super) fn add_bounds_to(&self, conclusion: &mut Conclusion, split: &ExpressionSplit) {
        let shown = self.searches.iter().take(SEARCHES_SHOWN_MAX);
        conclusion.bounds = shown.map(|(line, search)| search.bound(*line, split)).collect();
        if let more @ 1.. = self.searches.len() - conclusion.bounds.len() {
            let more = counted(more as u64, "more expression");
            conclusion.remarks.insert(0, format!("{} has the bounds of {more}", Remainder::BOUNDS_FILE));
        }
    }

    /// `unanswered` has the lines without an answer, ascending. Returns `None` if no search has a bound.
    pub(super) fn remainder(&self, unanswered: &[Range<u64>], split: &ExpressionSplit) -> Option<Remainder> {
        self.searches.first_key_value()?;
        let mut bounds = String::new();
        let mut statements = String::new();
        let mut repeated = 0;
        for (line, completed) in (0..).zip(split.units.iter().flat_map(|unit| split.completed(unit))) {
            let search = self.searches.get(&line);
            let run = unanswered.get(unanswered.partition_point(|run| run.end <= line.into()));
            if search.is_none() && !run.is_some_and(|run| run.contains(&line.into())) {
                continue;
            }
            bounds.extend(search.map(|search| search.file_line(line, &completed.statement)));
            let continuation = search.and_then(|search| search.continuation.as_deref());
            repeated += u64::from(continuation.is_none());
            statements.push_str(&single_line(continuation.unwrap_or(&completed.statement)));
            statements.push('\n');
        }
        let PlanRules { agree_digits, batch, work, hits, tasks, .. } = split.rules;
        let source = ExpressionSource::File(Remainder::STATEMENTS_FILE.to_owned());
        let work = Expressions { agree_digits, batch, work: Some(work), hits: Some(hits), tasks, source };
        Some(Remainder { bounds, work: work.into(), statements, repeated })
    }
}

impl SettledSearch {
    /// Saved files have these words, so they must never change.
    fn finding(&self) -> String {
        let Self { form, up_to, .. } = self;
        let found = match self.count {
            0 => format!("no {}", sought(form)),
            count => counted(count, "hit"),
        };
        let part = self.part.map(|_| format!(" in one `{form}` within the statement"));
        format!("{found} up to {up_to}{}", part.unwrap_or_default())
    }

    fn list(&self, hits: &[String]) -> String {
        let is_cut = !hits.is_empty() && (hits.len() as u64) < self.count;
        hits.join(", ") + if is_cut { ", …" } else { "" }
    }

    /// `coordinator verify` compares saved files with this line, so it must never change.
    fn file_line(&self, line: u32, statement: &str) -> String {
        format!("{}\t{}\t{}\t{}\n", line + 1, self.finding(), single_line(statement), self.list(&self.hits))
    }

    fn bound(&self, line: u32, split: &ExpressionSplit) -> SearchBound {
        let mut bytes = 0;
        let fitting = self.hits.iter().take(SEARCH_HITS_SHOWN_MAX).take_while(|hit| {
            bytes += hit.len();
            bytes <= BOUND_HITS_BYTES_MAX
        });
        let hits: Vec<String> = fitting.cloned().collect();
        let written = quoted(split.written_from(line).next().unwrap_or_default());
        let which = match split.expressions() {
            1 => String::new(),
            lines => format!("expression {} of {}, ", line + 1, with_commas(lines.into())),
        };
        let finding = self.finding();
        let from = &self.from;
        let mut clauses =
            vec![format!("{finding}, from {from} on, and unfinished beyond: {which}`{written}`")];
        clauses.extend((!hits.is_empty()).then(|| format!("hits: {}", self.list(&hits))));
        clauses.extend(self.note.clone());
        let continuation = self.continuation.as_deref().filter(|it| it.len() <= BOUND_CONTINUATION_BYTES_MAX);
        SearchBound {
            expression: line + 1,
            form: self.form.to_owned(),
            part: self.part,
            from: self.from.clone(),
            up_to: self.up_to.clone(),
            count: self.count,
            hits,
            finding,
            sentence: clauses.join("; "),
            continuation: continuation.map(single_line),
        }
    }
}

fn single_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}
