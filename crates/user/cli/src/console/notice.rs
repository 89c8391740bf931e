//! Words the notice of lost lines like a line of the log. No filter hides it.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::SystemTime,
};

use serde_json::json;

static IS_JSON: AtomicBool = AtomicBool::new(false);

pub(crate) fn use_json(is_json: bool) {
    IS_JSON.store(is_json, Ordering::Relaxed);
}

pub(super) fn lost(lines: usize, stream: &str) -> String {
    let timestamp = humantime::format_rfc3339_micros(SystemTime::now()).to_string();
    let subject = if lines == 1 { "1 line was".to_owned() } else { format!("{lines} lines were") };
    let message = format!("{subject} lost, because {stream} took no output");
    if IS_JSON.load(Ordering::Relaxed) {
        let fields = json!({ "message": message, "lost_lines": lines });
        format!(
            "{}\n",
            json!({ "timestamp": timestamp, "level": "WARN", "fields": fields, "target": "cli::console" })
        )
    } else {
        format!("{timestamp}  WARN {message}\n")
    }
}
