//! Serves the page: embedded files with no external dependencies. They hold no data, and so need no key.

mod history;

use axum::{Router, http::header, routing::get};

const HTML: &str = "text/html; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Every view has the same document. Its script chooses the view by the address.
const DOCUMENT: &str = include_str!("index.html");

/// The route, media type and content of each file.
const PAGE_FILES: &[(&str, &str, &str)] = &[
    ("/", HTML, DOCUMENT),
    ("/jobs/{job}", HTML, DOCUMENT),
    ("/jobs/{job}/", HTML, DOCUMENT),
    ("/workers/{worker}", HTML, DOCUMENT),
    ("/workers/{worker}/", HTML, DOCUMENT),
    ("/page.css", STYLE, include_str!("page.css")),
    history::SCRIPT_REDIRECT,
    ("/page/api.js", SCRIPT, include_str!("api.js")),
    ("/page/attention.js", SCRIPT, include_str!("attention.js")),
    ("/page/box.js", SCRIPT, include_str!("box.js")),
    ("/page/certificate.js", SCRIPT, include_str!("certificate.js")),
    ("/page/circle.js", SCRIPT, include_str!("circle.js")),
    ("/page/conclusion.js", SCRIPT, include_str!("conclusion.js")),
    ("/page/draft.js", SCRIPT, include_str!("draft.js")),
    ("/page/elements.js", SCRIPT, include_str!("elements.js")),
    ("/page/files.js", SCRIPT, include_str!("files.js")),
    ("/page/fleet.js", SCRIPT, include_str!("fleet.js")),
    ("/page/hours.js", SCRIPT, include_str!("hours.js")),
    ("/page/job.js", SCRIPT, include_str!("job.js")),
    ("/page/list.js", SCRIPT, include_str!("list.js")),
    ("/page/map.js", SCRIPT, include_str!("map.js")),
    ("/page/outage.js", SCRIPT, include_str!("outage.js")),
    ("/page/overview.js", SCRIPT, include_str!("overview.js")),
    ("/page/page.js", SCRIPT, include_str!("page.js")),
    ("/page/peers.js", SCRIPT, include_str!("peers.js")),
    ("/page/rates.js", SCRIPT, include_str!("rates.js")),
    ("/page/router.js", SCRIPT, include_str!("router.js")),
    ("/page/screening.js", SCRIPT, include_str!("screening.js")),
    ("/page/session.js", SCRIPT, include_str!("session.js")),
    ("/page/shards.js", SCRIPT, include_str!("shards.js")),
    ("/page/units.js", SCRIPT, include_str!("units.js")),
    ("/page/value.js", SCRIPT, include_str!("value.js")),
    ("/page/vote.js", SCRIPT, include_str!("vote.js")),
    ("/page/words.js", SCRIPT, include_str!("words.js")),
    ("/page/worker.js", SCRIPT, include_str!("worker.js")),
];

pub(crate) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    PAGE_FILES.iter().fold(Router::new(), |router, &(route, media_type, content)| {
        // A browser must not mix cached modules with those of another version.
        let headers = [(header::CONTENT_TYPE, media_type), (header::CACHE_CONTROL, "no-cache")];
        router.route(route, get(move || std::future::ready((headers, content))))
    })
}
