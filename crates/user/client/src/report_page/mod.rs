//! Writes `report.html`, a result for people to read. It is one file, which loads nothing and runs no script, and it carries
//! the certificate. Only that certificate can be checked: anybody can change the text around it.

mod excerpt;

use std::{
    fmt::{self, Write as _},
    fs::File,
    io::{self, BufWriter, Read, Seek, SeekFrom, Write},
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use job::plan::{Plan, ValueForm};
use record::{
    certificate::carriage,
    report::{DissenterReport, JobReport, SupporterReport},
};
use wire::{
    conclusion::{Conclusion, ConclusionKind},
    identity::NodeId,
    limits::{CARRIED_CERTIFICATE_BYTES_MAX, REPORTED_VALUE_BYTES_MAX},
    status::JobState,
    thousands::{counted, with_commas},
};

pub use self::excerpt::{ExcerptLine, ValueExcerpt};
use crate::unproven::unproven_claims;

pub const PAGE_FILE: &str = "report.html";

/// The number of bytes shown from the start of a long number, and from its end.
const FIRST_DIGITS_BYTES: u64 = 1002;
const LAST_DIGITS_BYTES: u8 = 50;
const WORKERS_SHOWN_MAX: usize = 200;
const JOB_SHOWN_BYTES_MAX: usize = 16 * 1024;
/// A longer answer is too long for the headline.
const LEAD_CHARS_MAX: usize = 120;

/// A result, and its files. Either file may be missing.
pub(crate) struct ResultPage<'r> {
    pub(crate) plan: &'r Plan,
    /// The job file.
    pub(crate) job_text: &'r str,
    pub(crate) report: &'r JobReport,
    pub(crate) conclusion: &'r Conclusion,
    pub(crate) coordinator: NodeId,
    pub(crate) value: &'r Path,
    pub(crate) certificate: &'r Path,
}

/// Displays a text as HTML that shows that text and does nothing else.
struct Escaped<'t>(&'t str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        cli::output::with_visible_marks(self.0).chars().try_for_each(|sign| match sign {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            '\n' | '\t' => f.write_char(sign),
            _ if sign.is_control() => f.write_char(char::REPLACEMENT_CHARACTER),
            _ => f.write_char(sign),
        })
    }
}

/// Displays a sentence, with the parts between backticks as code.
struct Sentence<'t>(&'t str);

impl fmt::Display for Sentence<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.matches('`').count() % 2 == 1 {
            return Escaped(self.0).fmt(f);
        }
        self.0.split('`').enumerate().try_for_each(|(position, part)| match position % 2 {
            0 => Escaped(part).fmt(f),
            _ => write!(f, "<code>{}</code>", Escaped(part)),
        })
    }
}

impl ResultPage<'_> {
    pub(crate) fn write(&self, path: &Path) -> io::Result<()> {
        let out = &mut BufWriter::new(File::create(path)?);
        let excerpt = self.excerpt()?;
        self.write_head(out)?;
        self.write_result(&excerpt, out)?;
        self.write_workers(out)?;
        self.write_proof(out)?;
        self.write_citation(&excerpt, out)?;
        self.write_job(out)?;
        self.write_certificate(out)?;
        writeln!(out, "</main>\n</body>\n</html>")?;
        out.flush()
    }

    fn excerpt(&self) -> io::Result<ValueExcerpt> {
        let mut beginning = Vec::new();
        if self.value.exists() && self.plan.value_form() != ValueForm::Outcome {
            File::open(self.value)?.take(REPORTED_VALUE_BYTES_MAX as u64 + 1).read_to_end(&mut beginning)?;
        }
        let digest = self.report.verdicts.first().and_then(|verdict| verdict.digest.clone());
        Ok(ValueExcerpt::of(self.plan, &beginning, digest, &self.conclusion.sentence))
    }

    fn write_head(&self, out: &mut impl Write) -> io::Result<()> {
        let name = Escaped(&self.report.job);
        writeln!(
            out,
            "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n{}",
            carriage::GENERATOR
        )?;
        writeln!(
            out,
            r#"<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">"#
        )?;
        writeln!(out, r#"<meta name="viewport" content="width=device-width, initial-scale=1">"#)?;
        writeln!(out, "<title>{name}: a result of Quorate</title>")?;
        writeln!(out, "<style>\n{}</style>\n</head>\n<body>\n<main>", include_str!("report.css"))?;
        writeln!(
            out,
            "<p class=\"quiet\">Job {name}{}</p>",
            self.date().map_or_default(|date| format!(", {date}"))
        )?;
        writeln!(out, "<h1>A result of Quorate</h1>")
    }

    fn write_result(&self, excerpt: &ValueExcerpt, out: &mut impl Write) -> io::Result<()> {
        let Conclusion { kind, sentence, remarks, presumed, bounds, .. } = self.conclusion;
        let class = match kind {
            ConclusionKind::Holds => "good",
            ConclusionKind::DoesNotHold | ConclusionKind::PartlyFailed => "bad",
            ConclusionKind::Undecided if *presumed != Some(true) => "open",
            ConclusionKind::Value | ConclusionKind::Undecided => "value",
        };
        writeln!(out, "<section class=\"result {class}\">")?;
        let only = excerpt.only_line();
        let lead = self.short_answer(excerpt).map_or(sentence, |line| &line.answer);
        if let Some(ExcerptLine { question, .. }) =
            only.filter(|line| lead != sentence || !lead.contains(&line.question))
        {
            writeln!(out, "<p class=\"question\">{}</p>", Escaped(question))?;
        }
        writeln!(out, "<p class=\"lead\">{}</p>", Sentence(lead))?;
        if lead != sentence && self.conclusion.lead.as_ref() == Some(lead) {
            writeln!(out, "<p>That is evidence, and no proof.</p>")?;
        }
        if let Some(ExcerptLine { answer, note, .. }) = only {
            if answer != lead && bounds.is_empty() {
                writeln!(out, "<p class=\"answer\">{}</p>", Escaped(answer))?;
            }
            if let Some(note) = note.as_ref().filter(|note| !remarks.contains(note)) {
                writeln!(out, "<p>Note: {}.</p>", Sentence(note))?;
            }
        }
        for remark in remarks {
            writeln!(out, "<p>Note: {}.</p>", Sentence(remark))?;
        }
        writeln!(out, "</section>")?;
        if only.is_none() && !excerpt.lines.is_empty() {
            write_lines(&excerpt.lines, out)?;
        }
        if let Some(omission) = excerpt.omission() {
            writeln!(out, "<p>Note: {omission}.</p>")?;
        }
        match &excerpt.digest {
            Some(digest) if self.value.exists() => self.write_digits(digest, out),
            _ => Ok(()),
        }
    }

    /// Returns the job's only expression, if its answer is short and says all. Only the conclusion speaks of a bound, or of a
    /// missing outcome.
    fn short_answer<'e>(&self, excerpt: &'e ValueExcerpt) -> Option<&'e ExcerptLine> {
        let is_answered = self.conclusion.answers.is_some()
            && self.conclusion.bounds.is_empty()
            && self.report.is_complete();
        excerpt.only_line().filter(|line| is_answered && line.answer.chars().count() <= LEAD_CHARS_MAX)
    }

    /// Reads only both ends of the file, which may take gigabytes.
    fn write_digits(&self, digest: &str, out: &mut impl Write) -> io::Result<()> {
        let mut file = File::open(self.value)?;
        let is_cut = file.metadata()?.len() > FIRST_DIGITS_BYTES + u64::from(LAST_DIGITS_BYTES);
        let mut digits = Vec::new();
        if is_cut {
            (&file).take(FIRST_DIGITS_BYTES).read_to_end(&mut digits)?;
            digits.extend("…".as_bytes());
            file.seek(SeekFrom::End(-i64::from(LAST_DIGITS_BYTES)))?;
        }
        file.take(2 * FIRST_DIGITS_BYTES).read_to_end(&mut digits)?;
        writeln!(out, "<pre>{}</pre>", Escaped(&String::from_utf8_lossy(&digits)))?;
        writeln!(
            out,
            "<p>The workers signed the digest of all digits, <code>{}</code>. The certificate holds only that digest, so \
             checking the digits takes the file <code>value.txt</code> and the flag <code>--value</code>.</p>",
            Escaped(digest)
        )
    }

    fn write_workers(&self, out: &mut impl Write) -> io::Result<()> {
        let JobReport { supporters, dissenters, worth, cards, .. } = self.report;
        writeln!(out, "<h2>Who agreed</h2>\n<p>{}</p>", Sentence(worth))?;
        if let Some(cards) = cards {
            writeln!(out, "<p>{}</p>", Sentence(&cards.summary))?;
        }
        let mut supporters: Vec<_> = supporters.iter().collect();
        supporters.sort_by_key(|supporter| (std::cmp::Reverse(supporter.tasks), &supporter.name));
        if !supporters.is_empty() {
            writeln!(out, "<table>\n<tr><th>Worker</th><th>Operator</th><th>Tasks</th><th>Key</th></tr>")?;
            for SupporterReport { name, worker, operator, tasks } in supporters.iter().take(WORKERS_SHOWN_MAX)
            {
                write!(out, "<tr><td>{}</td><td>{}</td>", Escaped(name), Escaped(operator))?;
                writeln!(
                    out,
                    "<td>{}</td><td class=\"key\">{}</td></tr>",
                    with_commas(*tasks),
                    Escaped(worker)
                )?;
            }
            writeln!(out, "</table>")?;
        }
        if let more @ 1.. = supporters.len().saturating_sub(WORKERS_SHOWN_MAX) {
            writeln!(out, "<p>The certificate names {}.</p>", counted(more as u64, "further worker"))?;
        }
        let outvoted: Vec<_> = dissenters.iter().filter(|dissenter| dissenter.dissents > 0).collect();
        for DissenterReport { name, operator, dissents, .. } in outvoted.iter().take(WORKERS_SHOWN_MAX) {
            let tasks = counted(*dissents, "task");
            writeln!(
                out,
                "<p>The worker {} of {} was outvoted on {tasks}.</p>",
                Escaped(name),
                Escaped(operator)
            )?;
        }
        if let more @ 1.. = outvoted.len().saturating_sub(WORKERS_SHOWN_MAX) {
            writeln!(out, "<p>The certificate names {}.</p>", counted(more as u64, "further dissenter"))?;
        }
        Ok(())
    }

    fn write_proof(&self, out: &mut impl Write) -> io::Result<()> {
        let JobReport { tasks, accepted, superfluous, policy, status, .. } = self.report;
        let mut proven = Vec::new();
        if self.certificate.exists() && self.report.voided.is_none() {
            let unneeded =
                (*superfluous > 0).then(|| format!(", and {} were not needed", with_commas(*superfluous)));
            let tasks = counted(*tasks, "task");
            proven.push(format!(
                "The vote accepted {} of {tasks}{}",
                with_commas(*accepted),
                unneeded.unwrap_or_default()
            ));
            if *accepted > 0 && !self.plan.is_screening() {
                let quorum = counted(policy.quorum.into(), "worker");
                proven.push(format!(
                    "The signatures on each accepted value satisfy the job's policy, whose quorum is {quorum}"
                ));
            }
            proven.extend(self.conclusion.bounds.iter().map(|bound| {
                format!(
                    "Expression {} has {}, with no gap from {} on",
                    bound.expression, bound.finding, bound.from
                )
            }));
            proven.push(format!(
                "The coordinator `{}` has signed that its ledger holds these verdicts",
                self.coordinator
            ));
        } else {
            proven.push("Nothing, because this result has no certificate that holds".to_owned());
        }
        write_list("What is proven", &proven, out)?;
        let mut unproven =
            unproven_claims(self.conclusion, self.plan.is_screening(), *status == JobState::Running);
        unproven.push("that the keys belong to different people or machines: ask their owners for them");
        write_list(
            "What is not proven",
            &unproven.iter().map(|claim| capitalised(claim)).collect::<Vec<_>>(),
            out,
        )
    }

    fn write_citation(&self, excerpt: &ValueExcerpt, out: &mut impl Write) -> io::Result<()> {
        let JobReport { job, job_id, .. } = self.report;
        let result = match self.short_answer(excerpt) {
            Some(ExcerptLine { question, answer, .. }) => format!("`{question}`: {answer}"),
            None => capitalised(&self.conclusion.sentence),
        };
        let version = env!("CARGO_PKG_VERSION");
        let date = self.date().map_or_default(|date| format!(", {date}"));
        let line = format!("{result}. Quorate {version}, job {job}, id {job_id}{date}.");
        writeln!(out, "<h2>How to cite it</h2>\n<blockquote>{}</blockquote>", Sentence(&line))
    }

    fn write_job(&self, out: &mut impl Write) -> io::Result<()> {
        let shown = &self.job_text[..self.job_text.floor_char_boundary(JOB_SHOWN_BYTES_MAX)];
        let dots = if shown.len() < self.job_text.len() { "\n…" } else { "" };
        let shown = shown.trim_end().replace("\r\n", "\n");
        writeln!(out, "<h2>The job</h2>\n<pre>{}{dots}</pre>", Escaped(&shown))
    }

    fn write_certificate(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "<h2>How to check it</h2>")?;
        if !self.certificate.exists() {
            return writeln!(
                out,
                "<p>The coordinator gave no certificate, so nobody can check this result.</p>"
            );
        }
        let certificate = File::open(self.certificate)?;
        let bytes = certificate.metadata()?.len();
        let file = if bytes > CARRIED_CERTIFICATE_BYTES_MAX {
            writeln!(
                out,
                "<p>The certificate has {}, which is too long for this file. Ask the author for it.</p>",
                counted(bytes, "byte")
            )?;
            "certificate.quorate"
        } else {
            write!(out, "<p>This file carries <a download=\"certificate.quorate\" ")?;
            carriage::write_attribute(certificate, out)?;
            writeln!(out, ">the certificate</a>.</p>")?;
            PAGE_FILE
        };
        writeln!(
            out,
            "<p>Anybody can change the text of this page. Each of these commands checks the certificate alone, without a \
             network, and prints what it proves. The second needs only Quorate's package for Python.</p>\n\
             <pre>coordinator verify {file}\npython3 -m quorate.verifier {file}</pre>"
        )
    }

    /// The day of the submission, in UTC.
    fn date(&self) -> Option<String> {
        let mut time = String::new();
        let at = UNIX_EPOCH.checked_add(Duration::from_millis(self.report.submitted_ms?))?;
        write!(time, "{}", humantime::format_rfc3339_seconds(at)).ok()?;
        time.split_once('T').map(|(date, _)| date.to_owned())
    }
}

fn write_lines(lines: &[ExcerptLine], out: &mut impl Write) -> io::Result<()> {
    writeln!(out, "<table>\n<tr><th>Question</th><th>Answer</th></tr>")?;
    for ExcerptLine { question, answer, note } in lines {
        let note = note.as_ref().map_or_default(|note| format!("<br><small>{}</small>", Sentence(note)));
        write!(out, "<tr><td class=\"question\">{}</td>", Escaped(question))?;
        writeln!(out, "<td class=\"answer\">{}{note}</td></tr>", Escaped(answer))?;
    }
    writeln!(out, "</table>")
}

fn write_list(title: &str, sentences: &[String], out: &mut impl Write) -> io::Result<()> {
    writeln!(out, "<h2>{title}</h2>\n<ul>")?;
    for sentence in sentences {
        writeln!(out, "<li>{}.</li>", Sentence(sentence))?;
    }
    writeln!(out, "</ul>")
}

fn capitalised(sentence: &str) -> String {
    let mut signs = sentence.chars();
    signs.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(signs).collect()
}
