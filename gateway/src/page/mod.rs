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
    ("/jobs", HTML, DOCUMENT),
    ("/jobs/", HTML, DOCUMENT),
    ("/workers", HTML, DOCUMENT),
    ("/workers/", HTML, DOCUMENT),
    ("/coordinators", HTML, DOCUMENT),
    ("/coordinators/", HTML, DOCUMENT),
    ("/values", HTML, DOCUMENT),
    ("/values/", HTML, DOCUMENT),
    ("/jobs/{job}", HTML, DOCUMENT),
    ("/jobs/{job}/", HTML, DOCUMENT),
    ("/workers/{worker}", HTML, DOCUMENT),
    ("/workers/{worker}/", HTML, DOCUMENT),
    ("/page.css", STYLE, include_str!("page.css")),
    history::SCRIPT_REDIRECT,
    ("/page/work.css", STYLE, include_str!("work.css")),
    ("/page/api.js", SCRIPT, include_str!("api.js")),
    ("/page/attention.js", SCRIPT, include_str!("attention.js")),
    ("/page/box.js", SCRIPT, include_str!("box.js")),
    ("/page/certificate.js", SCRIPT, include_str!("certificate.js")),
    ("/page/circle.js", SCRIPT, include_str!("circle.js")),
    ("/page/conclusion.js", SCRIPT, include_str!("conclusion.js")),
    ("/page/coordinators.js", SCRIPT, include_str!("coordinators.js")),
    ("/page/differences.js", SCRIPT, include_str!("differences.js")),
    ("/page/draft.js", SCRIPT, include_str!("draft.js")),
    ("/page/elements.js", SCRIPT, include_str!("elements.js")),
    ("/page/files.js", SCRIPT, include_str!("files.js")),
    ("/page/fleet.js", SCRIPT, include_str!("fleet.js")),
    ("/page/history.js", SCRIPT, include_str!("history.js")),
    ("/page/hours.js", SCRIPT, include_str!("hours.js")),
    ("/page/job.js", SCRIPT, include_str!("job.js")),
    ("/page/jobs.js", SCRIPT, include_str!("jobs.js")),
    ("/page/lanes.js", SCRIPT, include_str!("lanes.js")),
    ("/page/list.js", SCRIPT, include_str!("list.js")),
    ("/page/load.js", SCRIPT, include_str!("load.js")),
    ("/page/machines.js", SCRIPT, include_str!("machines.js")),
    ("/page/map.js", SCRIPT, include_str!("map.js")),
    ("/page/outage.js", SCRIPT, include_str!("outage.js")),
    ("/page/overview.js", SCRIPT, include_str!("overview.js")),
    ("/page/page.js", SCRIPT, include_str!("page.js")),
    ("/page/peers.js", SCRIPT, include_str!("peers.js")),
    ("/page/rates.js", SCRIPT, include_str!("rates.js")),
    ("/page/replicas.js", SCRIPT, include_str!("replicas.js")),
    ("/page/router.js", SCRIPT, include_str!("router.js")),
    ("/page/running.js", SCRIPT, include_str!("running.js")),
    ("/page/screening.js", SCRIPT, include_str!("screening.js")),
    ("/page/session.js", SCRIPT, include_str!("session.js")),
    ("/page/shards.js", SCRIPT, include_str!("shards.js")),
    ("/page/standing.js", SCRIPT, include_str!("standing.js")),
    ("/page/strip.js", SCRIPT, include_str!("strip.js")),
    ("/page/subject.js", SCRIPT, include_str!("subject.js")),
    ("/page/timeline.js", SCRIPT, include_str!("timeline.js")),
    ("/page/units.js", SCRIPT, include_str!("units.js")),
    ("/page/value.js", SCRIPT, include_str!("value.js")),
    ("/page/values.js", SCRIPT, include_str!("values.js")),
    ("/page/vote.js", SCRIPT, include_str!("vote.js")),
    ("/page/words.js", SCRIPT, include_str!("words.js")),
    ("/page/worker.js", SCRIPT, include_str!("worker.js")),
    ("/page/workers.js", SCRIPT, include_str!("workers.js")),
];

pub(crate) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    PAGE_FILES.iter().fold(Router::new(), |router, &(route, media_type, content)| {
        // A browser must not mix cached modules with those of another version.
        let headers = [(header::CONTENT_TYPE, media_type), (header::CACHE_CONTROL, "no-cache")];
        router.route(route, get(move || std::future::ready((headers, content))))
    })
}
