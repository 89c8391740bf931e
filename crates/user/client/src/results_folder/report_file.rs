//! Writes `report.json`. The conclusion is its first field, but follows from the outcomes, which arrive after
//! the report. So the report waits here.

use std::io::{self, Read, Write};

use record::report::JobReport;
use wire::conclusion::Conclusion;

use crate::{
    exit::CommandError,
    report::ReportPart,
    result::{ResultStream, temp_file_error},
};

/// A report that is not written yet.
pub(super) struct PendingReport {
    /// A long report has only its first few verdicts here.
    pub(super) report: JobReport,
    /// The whole report as a JSON object.
    json: Box<dyn Read + Send>,
}

impl PendingReport {
    pub(super) async fn receive(stream: &mut ResultStream) -> Result<Self, CommandError> {
        let parts = stream.take_report().await?;
        Self::of(parts, stream.brief.take())
    }

    pub(super) fn of(parts: Vec<ReportPart>, brief: Option<Vec<u8>>) -> Result<Self, CommandError> {
        let mut json = joined(parts);
        let report = if let Some(brief) = brief {
            serde_json::from_slice(&brief)
        } else {
            let mut whole = Vec::new();
            json.read_to_end(&mut whole).map_err(temp_file_error)?;
            let report = serde_json::from_slice(&whole);
            json = Box::new(io::Cursor::new(whole));
            report
        };
        let report = report.map_err(|_| CommandError::Broken("the report is damaged".to_owned()))?;
        Ok(Self { report, json })
    }

    /// Writes the conclusion and the fields of the report as one object. Returns the report.
    pub(super) fn write(mut self, conclusion: &Conclusion, mut out: impl Write) -> io::Result<JobReport> {
        let mut opening_brace = [0];
        self.json.read_exact(&mut opening_brace)?;
        let conclusion = serde_json::to_string_pretty(conclusion)?.replace('\n', "\n  ");
        write!(out, "{{\n  \"conclusion\": {conclusion},")?;
        io::copy(&mut self.json, &mut out)?;
        out.flush()?;
        Ok(self.report)
    }
}

pub(super) fn joined(parts: Vec<ReportPart>) -> Box<dyn Read + Send> {
    parts.into_iter().fold(Box::new(io::empty()), |json, part| match part {
        ReportPart::Bytes(bytes) => Box::new(json.chain(io::Cursor::new(bytes))),
        ReportPart::File(file, _) => Box::new(json.chain(file)),
    })
}
