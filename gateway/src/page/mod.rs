//! Serves the page: embedded files with no external dependencies. They hold no data, and so need no key.

mod history;

use axum::{Router, body::Bytes, http::header, routing::get};

const HTML: &str = "text/html; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Every view has the same document. Its script chooses the view by the address. The document's addresses are
/// relative and begin with `./`, so that the page also works behind a proxy that strips a prefix.
const DOCUMENT: &str = include_str!("index.html");

/// The routes of the views.
const VIEWS: &[&str] = &[
    "/",
    "/jobs",
    "/jobs/",
    "/workers",
    "/workers/",
    "/coordinators",
    "/coordinators/",
    "/values",
    "/values/",
    "/jobs/{job}",
    "/jobs/{job}/",
    "/workers/{worker}",
    "/workers/{worker}/",
];

/// The route, media type and content of each other file.
const PAGE_FILES: &[(&str, &str, &str)] = &[
    ("/page.css", STYLE, include_str!("page.css")),
    history::SCRIPT_REDIRECT,
    ("/page/ask.css", STYLE, include_str!("ask.css")),
    ("/page/work.css", STYLE, include_str!("work.css")),
    ("/page/access.js", SCRIPT, include_str!("access.js")),
    ("/page/address.js", SCRIPT, include_str!("address.js")),
    ("/page/answer.js", SCRIPT, include_str!("answer.js")),
    ("/page/api.js", SCRIPT, include_str!("api.js")),
    ("/page/asking.js", SCRIPT, include_str!("asking.js")),
    ("/page/attention.js", SCRIPT, include_str!("attention.js")),
    ("/page/box.js", SCRIPT, include_str!("box.js")),
    ("/page/certificate.js", SCRIPT, include_str!("certificate.js")),
    ("/page/circle.js", SCRIPT, include_str!("circle.js")),
    ("/page/conclusion.js", SCRIPT, include_str!("conclusion.js")),
    ("/page/coordinators.js", SCRIPT, include_str!("coordinators.js")),
    ("/page/differences.js", SCRIPT, include_str!("differences.js")),
    ("/page/downloads.js", SCRIPT, include_str!("downloads.js")),
    ("/page/draft.js", SCRIPT, include_str!("draft.js")),
    ("/page/earlier.js", SCRIPT, include_str!("earlier.js")),
    ("/page/elements.js", SCRIPT, include_str!("elements.js")),
    ("/page/entry.js", SCRIPT, include_str!("entry.js")),
    ("/page/files.js", SCRIPT, include_str!("files.js")),
    ("/page/fleet.js", SCRIPT, include_str!("fleet.js")),
    ("/page/history.js", SCRIPT, include_str!("history.js")),
    ("/page/hours.js", SCRIPT, include_str!("hours.js")),
    ("/page/job.js", SCRIPT, include_str!("job.js")),
    ("/page/jobs.js", SCRIPT, include_str!("jobs.js")),
    ("/page/lanes.js", SCRIPT, include_str!("lanes.js")),
    ("/page/language.js", SCRIPT, include_str!("language.js")),
    ("/page/list.js", SCRIPT, include_str!("list.js")),
    ("/page/load.js", SCRIPT, include_str!("load.js")),
    ("/page/machines.js", SCRIPT, include_str!("machines.js")),
    ("/page/map.js", SCRIPT, include_str!("map.js")),
    ("/page/notebook.js", SCRIPT, include_str!("notebook.js")),
    ("/page/outage.js", SCRIPT, include_str!("outage.js")),
    ("/page/overview.js", SCRIPT, include_str!("overview.js")),
    ("/page/page.js", SCRIPT, include_str!("page.js")),
    ("/page/peers.js", SCRIPT, include_str!("peers.js")),
    ("/page/plot.js", SCRIPT, include_str!("plot.js")),
    ("/page/rates.js", SCRIPT, include_str!("rates.js")),
    ("/page/replicas.js", SCRIPT, include_str!("replicas.js")),
    ("/page/router.js", SCRIPT, include_str!("router.js")),
    ("/page/running.js", SCRIPT, include_str!("running.js")),
    ("/page/scale.js", SCRIPT, include_str!("scale.js")),
    ("/page/screening.js", SCRIPT, include_str!("screening.js")),
    ("/page/session.js", SCRIPT, include_str!("session.js")),
    ("/page/shards.js", SCRIPT, include_str!("shards.js")),
    ("/page/standing.js", SCRIPT, include_str!("standing.js")),
    ("/page/strip.js", SCRIPT, include_str!("strip.js")),
    ("/page/subject.js", SCRIPT, include_str!("subject.js")),
    ("/page/table.js", SCRIPT, include_str!("table.js")),
    ("/page/timeline.js", SCRIPT, include_str!("timeline.js")),
    ("/page/units.js", SCRIPT, include_str!("units.js")),
    ("/page/value.js", SCRIPT, include_str!("value.js")),
    ("/page/values.js", SCRIPT, include_str!("values.js")),
    ("/page/vote.js", SCRIPT, include_str!("vote.js")),
    ("/page/words.js", SCRIPT, include_str!("words.js")),
    ("/page/worker.js", SCRIPT, include_str!("worker.js")),
    ("/page/workers.js", SCRIPT, include_str!("workers.js")),
];

/// Returns the document with addresses that lead from `route` to the root.
fn document_at(route: &str) -> String {
    let depth = route.matches('/').count() - 1;
    DOCUMENT.replace("=\"./", &format!("=\"./{}", "../".repeat(depth)))
}

pub(crate) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let views = VIEWS.iter().map(|&route| (route, HTML, Bytes::from(document_at(route))));
    let files = PAGE_FILES.iter().map(|&(route, media_type, text)| (route, media_type, Bytes::from(text)));
    views.chain(files).fold(Router::new(), |router, (route, media_type, content)| {
        // A browser must not mix cached modules with those of another version.
        let headers = [(header::CONTENT_TYPE, media_type), (header::CACHE_CONTROL, "no-cache")];
        router.route(route, get(move || std::future::ready((headers, content))))
    })
}
