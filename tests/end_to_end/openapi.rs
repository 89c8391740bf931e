//! Holds the OpenAPI document against the gateway's real answers. The schemas of answers are derived, but the
//! statuses, the media types and the bodies of requests are written in the table of routes.

use std::{collections::BTreeSet, fs};

use quorate_tests::cluster::Cluster;
use serde_json::{Value, json};

use crate::{
    gateway::{Gateway, GatewayResponse},
    inspection::post,
    programs,
    shards::HttpParticipant,
};

const JOB: &str = "name = \"sums\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1\", \"2 > 3\"]\n";

fn resolved<'d>(document: &'d Value, part: &'d Value) -> &'d Value {
    let pointer = part["$ref"].as_str().map(|reference| reference.trim_start_matches('#'));
    pointer.map_or(part, |pointer| document.pointer(pointer).expect("the reference resolves"))
}

/// Returns whether `value` fits `schema`. Unlike in JSON Schema, an object with `properties` may have no others unless
/// it says so.
fn fits(document: &Value, schema: &Value, value: &Value) -> bool {
    let schema = resolved(document, schema);
    if let Some(choices) = schema["anyOf"].as_array() {
        return choices.iter().any(|choice| fits(document, choice, value));
    }
    let has_type = |name: &str| {
        schema["type"] == name || schema["type"].as_array().is_some_and(|types| types.contains(&name.into()))
    };
    match value {
        Value::Null => has_type("null"),
        Value::Bool(_) => has_type("boolean"),
        Value::Number(number) => has_type("number") || has_type("integer") && !number.is_f64(),
        Value::String(_) => {
            has_type("string") && schema["enum"].as_array().is_none_or(|all| all.contains(value))
        }
        Value::Array(items) => {
            has_type("array") && items.iter().all(|item| fits(document, &schema["items"], item))
        }
        Value::Object(fields) => {
            let is_open = schema["properties"].is_null() || schema["additionalProperties"] == true;
            let mut required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let is_described = |(name, field): (&String, &Value)| {
                schema["properties"].get(name).map_or(is_open, |schema| fits(document, schema, field))
            };
            has_type("object")
                && required.all(|name| fields.contains_key(name))
                && fields.iter().all(is_described)
        }
    }
}

#[test]
fn every_operation_answers_as_the_document_says() {
    let mut cluster = Cluster::start();
    let _workers = programs::workers(&mut cluster, &["ada", "bea", "cai"]);
    cluster.submit(&programs::job(&cluster, programs::ECHO, "")).wait();
    cluster.submit(&cluster.job_file("sums.toml", JOB)).wait();
    let certificate = fs::read(cluster.folder().join("out/certificate.quorate")).expect("the job has ended");
    let gateway = Gateway::start(&cluster);
    let document = gateway.with_key("GET /api/v1/openapi.json", &[], "").json();
    let paths = document["paths"].as_object().expect("paths");
    let mut operations: Vec<(&str, &str)> = paths
        .iter()
        .flat_map(|(path, methods)| {
            methods.as_object().expect("methods").keys().map(|method| (&**method, &**path))
        })
        .collect();
    // The key is written before it is read, and deleted last.
    operations
        .sort_by_key(|(method, _)| ["put", "get", "post", "delete"].iter().position(|known| known == method));
    let job = cluster.results().report["job_id"].as_str().expect("the job's id").to_owned();
    let owner = HttpParticipant::new(&gateway, 1);
    let holder = HttpParticipant::new(&gateway, 2);
    holder.join(&json!({ "lock": "door", "name": "bea", "ttl_ms": 3_600_000 }));
    let mut ids = BTreeSet::new();
    for (method, path) in operations {
        let operation = &paths[path][method];
        let id = operation["operationId"].as_str().expect("an id");
        assert!(!id.is_empty() && ids.insert(id), "{method} {path}");
        let names = [
            ("{job}", &*job),
            ("{worker}", "ada"),
            ("{task}", "0"),
            ("{file}", "value.txt"),
            ("{position}", "last"),
            ("{key}", "a/b"),
        ];
        let target = names.iter().fold(path.to_owned(), |path, (name, value)| path.replace(name, value));
        let send = |body: &str| {
            gateway.with_key(
                &format!("{} {target}", method.to_uppercase()),
                &["Content-Type: application/json"],
                body,
            )
        };
        let response = match id {
            "submitJob" => send("{\"name\": \"arithmetic\"}"),
            "listRuns" => gateway.with_key("GET /api/v1/jobs/own/runs", &[], ""),
            "ask" => send("{\"expression\": \"table(n in 0..=1: 6/n == sqrt(2)^2*3)\"}"),
            "parseLine" => send("{\"expression\": \"f(6)\", \"definitions\": [\"let f(n) = 7*n\"]}"),
            "computeDigits" => send("{\"constant\": \"2*pi\", \"decimals\": 20}"),
            "proposeValue" => send("red"),
            "join" => owner.join(&json!({ "prefix": "world/", "name": "ada", "ttl_ms": 3_600_000 })),
            "followPrefix" => gateway.first_event("/api/v1/shards/updates?prefix=world/").0,
            "awaitLock" => holder.send("GET", "/lock", ""),
            "sendHeartbeat" => owner.send("POST", "/heartbeat", ""),
            "writeOwnedValues" => owner.write(1, &[("world/a", Some("grass"), 0)]),
            "leave" => owner.send("DELETE", "", ""),
            "checkJob" => post(&gateway, "check", &[("job", "sums.toml", JOB.as_bytes())]),
            "verifyCertificate" => post(&gateway, "verify", &[("certificate", "certificate", &certificate)]),
            _ => send(""),
        };
        assert_described(&document, operation, &response);
    }
}

pub(crate) fn assert_described(document: &Value, operation: &Value, response: &GatewayResponse) {
    let GatewayResponse { status, headers, body } = response;
    let shown = format!("{}: {headers}\n{body}", operation["operationId"]);
    let described = &operation["responses"][status.to_string()];
    assert!(*status < 300 && described.is_object(), "{shown}");
    let content = &described["content"];
    let header = headers.lines().find_map(|line| line.strip_prefix("content-type: "));
    match header.and_then(|header| header.split(';').next()) {
        None => assert!(content.is_null() && body.is_empty(), "{shown}"),
        Some(json @ "application/json") => {
            assert!(fits(document, &content[json]["schema"], &response.json()), "{shown}");
        }
        // A file has the media type of its name.
        Some(other) => {
            assert!(content[other].is_object() || content["application/octet-stream"].is_object(), "{shown}");
        }
    }
}
