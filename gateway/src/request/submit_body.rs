//! Parses the JSON body of a submission.

use std::{cell::Cell, collections::BTreeMap, fmt, io::Read};

use serde::{
    Deserialize, Deserializer as _, Serialize,
    de::{Error, MapAccess, Visitor},
};
use wire::limits::JOB_FILE_BYTES_MAX;

use crate::request::body::{BODY_BYTES_MAX, json_parser};

/// The room for everything but the files: a job file in which every byte is escaped, and some blanks.
const SHORT_FIELD_BYTES_MAX: u64 = 7 * JOB_FILE_BYTES_MAX as u64;

#[derive(Serialize, Deserialize)]
pub(crate) enum SubmitBody {
    ReadyMade {
        name: String,
    },
    Custom {
        /// The text of a job file.
        job: String,
        /// The text of its expression file.
        expressions: Option<String>,
        /// Other files that it names, in base64, by their paths.
        files: BTreeMap<String, String>,
    },
}

#[derive(Debug, thiserror::Error)]
#[error(
    "the body is neither {{\"name\": \"pi-digits\"}} nor {{\"job\": \"the text of a job file\", \
     \"expressions\": \"that of its expression file\"}}: {0}"
)]
pub(crate) struct InvalidSubmitBody(serde_json::Error);

impl SubmitBody {
    pub(crate) fn parse(reader: &mut dyn Read) -> Result<Self, InvalidSubmitBody> {
        let left = Cell::new(SHORT_FIELD_BYTES_MAX);
        let mut parser = json_parser(reader, &left);
        let parsed = parser.deserialize_map(SubmitFields { left: &left });
        parsed.and_then(|body| parser.end().map(|()| body)).map_err(InvalidSubmitBody)
    }
}

struct SubmitFields<'l> {
    /// The number of bytes that the parser may still read.
    left: &'l Cell<u64>,
}

impl<'de> Visitor<'de> for SubmitFields<'_> {
    type Value = SubmitBody;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<SubmitBody, A::Error> {
        let mut name = None;
        let mut job = None;
        let mut expressions = None;
        let mut files = None;
        while let Some(key) = fields.next_key::<String>()? {
            let is_file = matches!(&*key, "expressions" | "files");
            self.left.set(if is_file { BODY_BYTES_MAX } else { SHORT_FIELD_BYTES_MAX });
            match &*key {
                "name" => name = Some(fields.next_value()?),
                "job" => job = Some(fields.next_value()?),
                "expressions" => expressions = fields.next_value()?,
                "files" => files = Some(fields.next_value()?),
                _ => return Err(Error::unknown_field(&key, &["name", "job", "expressions", "files"])),
            }
            self.left.set(SHORT_FIELD_BYTES_MAX);
        }
        match (name, job) {
            (Some(name), None) if expressions.is_none() && files.is_none() => {
                Ok(SubmitBody::ReadyMade { name })
            }
            (None, Some(job)) => {
                Ok(SubmitBody::Custom { job, expressions, files: files.unwrap_or_default() })
            }
            _ => Err(Error::custom("it needs either `name` alone, or `job`")),
        }
    }
}
