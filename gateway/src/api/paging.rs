//! Filters, searches, sorts and cuts the lists that are served in pages.

use std::cmp::Reverse;

use axum::http::StatusCode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::http::error::ApiError;

const PAGE_ROWS_DEFAULT: usize = 25;
const PAGE_ROWS_MAX: usize = 200;

/// The query parameters of a page of a list.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PageQuery {
    /// The rows to skip.
    #[serde(default)]
    offset: usize,
    /// The rows to send: 25 by default, at most 200.
    limit: Option<usize>,
    /// A column, with `-` before it for descending order. The columns are the headings on the web page, and
    /// the refusal of an unknown one lists them.
    #[serde(default)]
    sort: String,
    /// One of the filters on the web page, such as `disputed`. Ballots and values have none.
    #[serde(default)]
    pub(super) show: String,
    /// Text that a row must have. Ballots cannot be searched.
    #[serde(default)]
    pub(super) search: String,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{Row}Page")]
pub(crate) struct RowPage<Row> {
    total: usize,
    /// The rows that `show` and `search` leave.
    matching: usize,
    rows: Vec<Row>,
}

impl PageQuery {
    /// Returns the one of `filters` that `show` names, or `None` if all rows are wanted.
    pub(super) fn filter<Filter: Copy>(
        &self,
        filters: &[(&str, Filter)],
    ) -> Result<Option<Filter>, ApiError> {
        let found = filters.iter().find(|(name, _)| *name == self.show);
        if found.is_none() && !self.show.is_empty() {
            let names: Vec<&str> = filters.iter().map(|(name, _)| *name).collect();
            let known = if names.is_empty() { "nothing in this list".to_owned() } else { names.join(", ") };
            return Err(unknown("show", &self.show, &known));
        }
        Ok(found.map(|(_, filter)| *filter))
    }

    /// Keeps the rows whose `text` has the searched one, without regard to case.
    pub(super) fn search_rows<T>(&self, rows: &mut Vec<T>, text: impl Fn(&T) -> String) {
        let wanted = self.search.trim().to_lowercase();
        rows.retain(|row| wanted.is_empty() || text(row).to_lowercase().contains(&wanted));
    }

    pub(super) fn sort_column(&self) -> &str {
        self.sort.strip_prefix('-').unwrap_or(&self.sort)
    }

    /// Sorts in the direction that was asked for. Equal rows stay in their order.
    pub(super) fn sort_rows<T, K: Ord>(&self, rows: &mut [T], key: impl Fn(&T) -> K) {
        self.sort_by(rows, &key);
    }

    /// Takes a trait object, so that the sort is compiled once for each type of key, and not for each column.
    fn sort_by<T, K: Ord>(&self, rows: &mut [T], key: &dyn Fn(&T) -> K) {
        if self.sort.starts_with('-') {
            rows.sort_by_cached_key(|row| Reverse(key(row)));
        } else {
            rows.sort_by_cached_key(key);
        }
    }

    /// Returns the requested page of the `matching` rows, which were chosen from `total`.
    pub(super) fn page<T, Row>(
        &self,
        total: usize,
        matching: &[T],
        row: impl Fn(&T) -> Row,
    ) -> Result<RowPage<Row>, ApiError> {
        let limit = self.limit.unwrap_or(PAGE_ROWS_DEFAULT);
        if limit > PAGE_ROWS_MAX {
            let error = format!(
                "a page has at most {PAGE_ROWS_MAX} rows, not {limit}; ask for the others with `offset`"
            );
            return Err(ApiError::new(StatusCode::BAD_REQUEST, error));
        }
        let rows = matching.iter().skip(self.offset).take(limit).map(row).collect();
        Ok(RowPage { total, matching: matching.len(), rows })
    }
}

pub(super) fn unknown(parameter: &str, value: &str, known: &str) -> ApiError {
    ApiError::new(StatusCode::BAD_REQUEST, format!("`{parameter}` cannot be `{value}`; it takes {known}"))
}

/// Returns a key that sorts texts without regard to case, and the numbers in them by value.
pub(super) fn natural_order(text: &str) -> Vec<u8> {
    let text = text.to_lowercase();
    let mut key = Vec::new();
    for run in text.as_bytes().chunk_by(|one, other| one.is_ascii_digit() == other.is_ascii_digit()) {
        if run[0].is_ascii_digit() {
            key.extend([b'0', u8::try_from(run.len()).unwrap_or(u8::MAX)]);
        }
        key.extend(run);
    }
    key
}
