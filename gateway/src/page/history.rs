//! Frozen: the addresses under which earlier versions served the page.

/// Commit `d1e4bad` serves the whole script here.
pub(super) const SCRIPT_REDIRECT: (&str, &str, &str) =
    ("/page.js", super::SCRIPT, "import \"/page/page.js\";\n");
