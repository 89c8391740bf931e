//! Serves the list of agreed values in pages.

use axum::{
    Json,
    extract::{Query, State},
};
use schemars::JsonSchema;
use serde::Serialize;
use wire::agreed::AgreedValue;

use crate::api::{
    paging::{PageQuery, RowPage, natural_order, unknown},
    state::{ApiResult, ApiState},
};

const BEGINNING_BYTES_MAX: usize = 240;

#[derive(Serialize, JsonSchema)]
pub(in crate::api) struct ValueRow {
    key: String,
    /// The value, or the beginning of a long one.
    beginning: String,
    /// The length of the whole value.
    bytes: usize,
    version: u64,
    /// When it was agreed, in milliseconds since the Unix epoch.
    at_ms: u64,
}

pub(in crate::api) async fn rows(
    State(shared): State<ApiState>,
    Query(query): Query<PageQuery>,
) -> ApiResult<Json<RowPage<ValueRow>>> {
    query.filter::<()>(&[])?;
    let mut values = shared.cluster.client().await?.list_agreed("").await?;
    let total = values.len();
    query.search_rows(&mut values, |agreed| format!("{}\n{}", agreed.key, agreed.value));
    match query.sort_column() {
        "" | "key" => query.sort_rows(&mut values, |agreed| natural_order(&agreed.key)),
        "value" => query.sort_rows(&mut values, |agreed| natural_order(beginning(agreed))),
        "version" => query.sort_rows(&mut values, |agreed| agreed.version),
        "changed" => query.sort_rows(&mut values, |agreed| agreed.position),
        other => return Err(unknown("sort", other, "key, value, version or changed")),
    }
    let row = |agreed: &AgreedValue| ValueRow {
        key: agreed.key.clone(),
        beginning: beginning(agreed).to_owned(),
        bytes: agreed.value.len(),
        version: agreed.version,
        at_ms: agreed.at_ms,
    };
    query.page(total, &values, row).map(Json)
}

fn beginning(AgreedValue { value, .. }: &AgreedValue) -> &str {
    &value[..value.floor_char_boundary(BEGINNING_BYTES_MAX)]
}
