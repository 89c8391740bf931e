//! Warns about expired revocation lists. They remain in force, because rejecting every peer would stop the
//! cluster.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::{Duration, Instant, SystemTime},
};

use rustls::pki_types::{CertificateRevocationListDer, pem::PemObject};
use yasna::{
    models::TaggedDerValue,
    tags::{TAG_GENERALIZEDTIME, TAG_SEQUENCE, TAG_UTCTIME},
};

/// The minimum interval between two checks of one file.
const CHECK_EVERY: Duration = Duration::from_hours(1);
static CHECKED: Mutex<BTreeMap<PathBuf, Instant>> = Mutex::new(BTreeMap::new());

/// Logs a warning for each issuer in this file whose last list has expired.
pub(crate) fn warn_of_expired_lists(authority: &Path) {
    let mut checked = CHECKED.lock().unwrap_or_else(PoisonError::into_inner);
    if checked.get(authority).is_some_and(|at| at.elapsed() < CHECK_EVERY) {
        return;
    }
    checked.insert(authority.to_owned(), Instant::now());
    let text = fs::read(authority).unwrap_or_default();
    let lists = CertificateRevocationListDer::pem_slice_iter(&text).flatten();
    let last: BTreeMap<_, _> = lists.filter_map(|list| issuer_and_expiry(&list)).collect();
    let now = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
    for expiry in last.into_values().filter(|expiry| *expiry < now) {
        tracing::warn!(
            "a list of revoked certificates in {} expired at {expiry}; it still applies, but later revocations are missing: \
             add the authority's current list",
            authority.display()
        );
    }
}

/// Returns a list's issuer and its `nextUpdate` (RFC 5280, section 5.1), formatted as in RFC 3339.
fn issuer_and_expiry(list: &[u8]) -> Option<(Vec<u8>, String)> {
    let fields = yasna::parse_der(list, |reader| {
        reader.read_sequence(|list| {
            let mut fields: Vec<TaggedDerValue> = Vec::new();
            list.next().read_sequence_of(|field| field.read_tagged_der().map(|field| fields.push(field)))?;
            // Skip the algorithm and the signature.
            list.next().read_der()?;
            list.next().read_der()?;
            Ok(fields)
        })
    })
    .ok()?;
    let issuer = fields.iter().filter(|field| field.tag() == TAG_SEQUENCE).nth(1)?;
    let expiry =
        fields.iter().filter(|field| [TAG_UTCTIME, TAG_GENERALIZEDTIME].contains(&field.tag())).nth(1)?;
    let digits = std::str::from_utf8(expiry.value()).ok().filter(|digits| digits.is_ascii())?;
    let mut time = match digits.len() {
        13 if digits < "50" => format!("20{digits}"),
        13 => format!("19{digits}"),
        15 => digits.to_owned(),
        _ => return None,
    };
    for (at, separator) in [(12, ':'), (10, ':'), (8, 'T'), (6, '-'), (4, '-')] {
        time.insert(at, separator);
    }
    Some((issuer.value().to_vec(), time))
}
