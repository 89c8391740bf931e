//! Evaluates the conditions of requests as RFC 9110 says: entity tags on agreed values, and ranges of files.

use axum::http::{HeaderMap, HeaderName, StatusCode, header};

use crate::http::error::ApiError;

/// The versions that a header names. A key without a value has version 0.
#[derive(Debug, Clone, PartialEq, Eq)]
enum VersionTags {
    /// `*`: any value.
    Any,
    Listed(Vec<u64>),
}

impl VersionTags {
    /// Reads all lines of a header. Only `If-None-Match` compares weak tags.
    fn of(headers: &HeaderMap, name: &HeaderName) -> Result<Option<Self>, ApiError> {
        if !headers.contains_key(name) {
            return Ok(None);
        }
        let lines = headers.get_all(name).iter().map(|line| line.to_str().unwrap_or_default());
        let mut versions = Vec::new();
        for tag in lines.flat_map(|line| line.split(',')).map(str::trim) {
            let tag = match tag.strip_prefix("W/") {
                _ if tag == "*" => return Ok(Some(Self::Any)),
                Some(_) if *name == header::IF_MATCH => continue,
                weak => weak.unwrap_or(tag),
            };
            versions.push(tag.trim_matches('"').parse().map_err(|_| {
                let error = "the condition names no version; send `If-Match: \"3\"`, or `If-None-Match: *` for a new key";
                ApiError::new(StatusCode::BAD_REQUEST, error)
            })?);
        }
        Ok(Some(Self::Listed(versions)))
    }

    fn contains(&self, version: u64) -> bool {
        match self {
            Self::Any => version > 0,
            Self::Listed(versions) => versions.contains(&version),
        }
    }
}

/// What a write demands of its key's version.
#[derive(Debug)]
pub(crate) struct WriteCondition {
    if_match: Option<VersionTags>,
    if_none_match: Option<VersionTags>,
}

impl WriteCondition {
    /// Returns `None` for a request without a condition.
    pub(crate) fn of(headers: &HeaderMap) -> Result<Option<Self>, ApiError> {
        let if_match = VersionTags::of(headers, &header::IF_MATCH)?;
        let if_none_match = VersionTags::of(headers, &header::IF_NONE_MATCH)?;
        Ok((if_match.is_some() || if_none_match.is_some()).then_some(Self { if_match, if_none_match }))
    }

    pub(crate) fn allows(&self, version: u64) -> bool {
        self.if_match.as_ref().is_none_or(|tags| tags.contains(version))
            && !self.if_none_match.as_ref().is_some_and(|tags| tags.contains(version))
    }

    /// Returns the only version that is allowed, if the condition has one of the two usual forms.
    pub(crate) fn only_version(&self) -> Option<u64> {
        match (&self.if_match, &self.if_none_match) {
            (Some(VersionTags::Listed(versions)), None) if versions.len() == 1 => Some(versions[0]),
            (None, Some(VersionTags::Any)) => Some(0),
            _ => None,
        }
    }
}

/// Returns whether the sender of a read says that it has this version.
pub(crate) fn is_unmodified(headers: &HeaderMap, version: u64) -> bool {
    matches!(VersionTags::of(headers, &header::IF_NONE_MATCH), Ok(Some(tags)) if tags.contains(version))
}

/// Removes a request's range if the whole file must be sent: the unit is unknown, or `If-Range` names another state of
/// the file than the date and the entity tag in `of_file`.
pub(crate) fn drop_unusable_range(headers: &mut HeaderMap, of_file: &HeaderMap) {
    let unit = headers.get(header::RANGE).and_then(|range| range.as_bytes().get(.."bytes=".len()));
    let is_in_bytes = unit.is_some_and(|unit| unit.eq_ignore_ascii_case(b"bytes="));
    let validators = [header::LAST_MODIFIED, header::ETAG].map(|name| of_file.get(name));
    let is_same_file = headers.get(header::IF_RANGE).is_none_or(|known| validators.contains(&Some(known)));
    if !is_in_bytes || !is_same_file {
        headers.remove(header::RANGE);
    }
}
