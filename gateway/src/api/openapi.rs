//! Derives the OpenAPI document from the table of routes. A handler's signature gives its query parameters and the
//! schema of its answer, and the doc comments of those types give the descriptions.

use axum::{
    Extension, Json,
    body::Body,
    extract::{Path, Query, Request, State},
    handler::Handler,
    http::{HeaderMap, Method, StatusCode},
    response::{IntoResponse, Response},
    routing::{MethodFilter, MethodRouter, on},
};
use schemars::{
    JsonSchema, Schema, SchemaGenerator, generate::SchemaSettings, transform::RecursiveTransform,
};
use serde_json::{Value, json};

use super::{AnyObject, state::ApiState};
use crate::http::{
    auth::{Rights, User},
    error::ApiError,
};

const DESCRIPTION: &str = "A cluster over HTTP. Answers have the fields of the commands' --json. Later versions keep \
                           everything that is described here, and may add fields. A refusal is an object with the \
                           sentence `error`.";

pub(super) const JSON: &str = "application/json";
pub(super) const OCTETS: &str = "application/octet-stream";

/// Collects the named schemas of the document.
pub(super) struct ApiSchemas {
    pub(super) requests: SchemaGenerator,
    answers: SchemaGenerator,
}

impl ApiSchemas {
    fn new() -> Self {
        let settings = SchemaSettings::draft2020_12()
            .with(|settings| settings.definitions_path = "/components/schemas".into())
            .with_transform(RecursiveTransform(simplify));
        Self { requests: settings.clone().for_deserialize().into(), answers: settings.for_serialize().into() }
    }
}

/// Drops what only reflects Rust, and lists an enum's values in the form that generators of clients know.
fn simplify(schema: &mut Schema) {
    for keyword in ["default", "minimum", "maximum"] {
        schema.remove(keyword);
    }
    if schema.get("type").is_some_and(|kind| kind != "string") {
        schema.remove("format");
    }
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ").replace("`None`", "`null`");
    }
    let variants = schema.get("oneOf").and_then(Value::as_array);
    let values =
        variants.and_then(|variants| variants.iter().map(|variant| variant.get("const").cloned()).collect());
    if let Some(values) = values {
        schema.remove("oneOf");
        schema.insert("type".to_owned(), "string".into());
        schema.insert("enum".to_owned(), Value::Array(values));
    }
}

/// An argument of a handler.
pub(super) trait DescribedArgument {
    /// The parameters that it reads from the query and the headers.
    fn parameters(_: &mut ApiSchemas) -> Vec<Value> {
        Vec::new()
    }
}

impl<T> DescribedArgument for State<T> {}
impl<T> DescribedArgument for Path<T> {}
impl DescribedArgument for HeaderMap {}
impl DescribedArgument for Body {}
impl DescribedArgument for Request {}

impl DescribedArgument for Extension<Rights> {}

impl DescribedArgument for Extension<User> {
    fn parameters(_: &mut ApiSchemas) -> Vec<Value> {
        vec![header("Quorate-User", "Tells users apart, who take turns")]
    }
}

/// Every query parameter is optional.
impl<T: JsonSchema> DescribedArgument for Query<T> {
    fn parameters(schemas: &mut ApiSchemas) -> Vec<Value> {
        let query = T::json_schema(&mut schemas.requests);
        let fields = query.get("properties").and_then(Value::as_object).into_iter().flatten();
        let parameter = |(name, field): (&String, &Value)| {
            // A parameter is absent rather than null.
            let schema = match (&field["anyOf"][0], &field["type"]) {
                (Value::Null, Value::Array(types)) => json!({ "type": types[0] }),
                (Value::Null, only) => json!({ "type": only }),
                (named, _) => named.clone(),
            };
            let description = field["description"].as_str().unwrap_or_default().replace('\n', " ");
            json!({ "name": name, "in": "query", "description": description, "schema": schema })
        };
        fields.map(parameter).collect()
    }
}

pub(super) fn header(name: &str, description: &str) -> Value {
    json!({ "name": name, "in": "header", "description": description, "schema": { "type": "string" } })
}

/// What a handler returns if it succeeds.
pub(super) trait DescribedAnswer {
    /// The schema of its body, if that is JSON.
    fn schema(_: &mut ApiSchemas) -> Option<Schema> {
        None
    }
}

impl DescribedAnswer for StatusCode {}
impl DescribedAnswer for Response {}

impl<T: JsonSchema> DescribedAnswer for Json<T> {
    fn schema(schemas: &mut ApiSchemas) -> Option<Schema> {
        Some(schemas.answers.subschema_for::<T>())
    }
}

/// An answer with a status or with headers.
impl<Head, Answer: DescribedAnswer> DescribedAnswer for (Head, Answer) {
    fn schema(schemas: &mut ApiSchemas) -> Option<Schema> {
        Answer::schema(schemas)
    }
}

/// The answer of a route that answers some requests without JSON.
pub(super) enum JsonOrOther<Answer> {
    Json(Answer),
    Other(Response),
}

impl<Answer: IntoResponse> IntoResponse for JsonOrOther<Answer> {
    fn into_response(self) -> Response {
        match self {
            Self::Json(answer) => answer.into_response(),
            Self::Other(response) => response,
        }
    }
}

impl<Answer: DescribedAnswer> DescribedAnswer for JsonOrOther<Answer> {
    fn schema(schemas: &mut ApiSchemas) -> Option<Schema> {
        Answer::schema(schemas)
    }
}

/// An async function whose arguments and answer are described.
pub(super) trait DescribedHandler<Arguments> {
    type Answer: DescribedAnswer;

    fn parameters(schemas: &mut ApiSchemas) -> Vec<Value>;
}

macro_rules! describe_handler {
    ($($argument:ident),+) => {
        impl<Function, Pending, Answer, $($argument),+> DescribedHandler<($($argument,)+)> for Function
        where
            Function: Fn($($argument),+) -> Pending,
            Pending: Future<Output = Result<Answer, ApiError>>,
            Answer: DescribedAnswer,
            $($argument: DescribedArgument),+
        {
            type Answer = Answer;

            fn parameters(schemas: &mut ApiSchemas) -> Vec<Value> {
                [$($argument::parameters(schemas)),+].concat()
            }
        }
    };
}

describe_handler!(A);
describe_handler!(A, B);
describe_handler!(A, B, C);
describe_handler!(A, B, C, D);

/// What the body of a response has.
#[derive(Clone, Copy)]
pub(super) enum ResponseBody {
    /// What the handler's type says.
    Typed,
    Refusal,
    /// Text of this media type.
    Text(&'static str),
    File,
}

struct DescribedResponse {
    status: u16,
    description: &'static str,
    bodies: &'static [ResponseBody],
}

/// One method of one route, with its handler and its description.
pub(super) struct ApiOperation {
    method: Method,
    pub(super) path: &'static str,
    pub(super) handler: MethodRouter<ApiState>,
    id: &'static str,
    summary: &'static str,
    parameters: fn(&mut ApiSchemas) -> Vec<Value>,
    headers: Vec<Value>,
    request_body: Option<fn(&mut ApiSchemas) -> Value>,
    answer: fn(&mut ApiSchemas) -> Option<Schema>,
    responses: Vec<DescribedResponse>,
}

impl ApiOperation {
    pub(super) fn new<H, Extractors: 'static, Arguments>(
        method: Method,
        path: &'static str,
        handler: H,
    ) -> Self
    where
        H: Handler<Extractors, ApiState> + DescribedHandler<Arguments>,
    {
        let filter = MethodFilter::try_from(method.clone()).expect("a standard method");
        Self {
            method,
            path,
            handler: on(filter, handler),
            id: "",
            summary: "",
            parameters: H::parameters,
            headers: Vec::new(),
            request_body: None,
            answer: H::Answer::schema,
            responses: Vec::new(),
        }
    }

    /// Generated clients name their function after `id`.
    pub(super) fn named(self, id: &'static str, summary: &'static str) -> Self {
        Self { id, summary, ..self }
    }

    pub(super) fn reads_header(mut self, name: &str, description: &str) -> Self {
        self.headers.push(header(name, description));
        self
    }

    pub(super) fn takes(self, body: fn(&mut ApiSchemas) -> Value) -> Self {
        Self { request_body: Some(body), ..self }
    }

    /// Describes the usual response: the status 200 with the handler's answer.
    pub(super) fn answers(self, description: &'static str) -> Self {
        self.responds(200, description, &[ResponseBody::Typed])
    }

    pub(super) fn responds(
        mut self,
        status: u16,
        description: &'static str,
        bodies: &'static [ResponseBody],
    ) -> Self {
        self.responses.push(DescribedResponse { status, description, bodies });
        self
    }

    fn describe(&self, path_parameters: Vec<Value>, schemas: &mut ApiSchemas) -> Value {
        let mut operation = json!({
            "operationId": self.id,
            "summary": self.summary,
            "parameters": ([path_parameters, (self.parameters)(schemas), self.headers.clone()].concat()),
            "responses": { "default": { "$ref": "#/components/responses/Refusal" } },
        });
        if let Some(body) = self.request_body {
            operation["requestBody"] = body(schemas);
        }
        for DescribedResponse { status, description, bodies } in &self.responses {
            let response = &mut operation["responses"][status.to_string()];
            response["description"] = (*description).into();
            for body in *bodies {
                let (media_type, schema) = match *body {
                    ResponseBody::Typed => {
                        (JSON, (self.answer)(schemas).expect("the handler answers JSON").into())
                    }
                    ResponseBody::Refusal => (JSON, schemas.answers.subschema_for::<ApiError>().into()),
                    ResponseBody::Text(media_type) => (media_type, json!({ "type": "string" })),
                    ResponseBody::File => (OCTETS, json!({ "type": "string", "format": "binary" })),
                };
                response["content"][media_type]["schema"] = schema;
            }
        }
        operation
    }
}

/// `path_parameter` describes the parameter of a path that has the given name.
pub(super) fn document(operations: &[ApiOperation], path_parameter: fn(&str) -> Value) -> AnyObject {
    let mut schemas = ApiSchemas::new();
    let mut paths = json!({});
    for operation in operations {
        let path = operation.path.replace("{*", "{");
        let names = path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
        let parameters = names.map(path_parameter).collect();
        paths[&path][operation.method.as_str().to_lowercase()] = operation.describe(parameters, &mut schemas);
    }
    let refusal = schemas.answers.subschema_for::<ApiError>();
    let mut named = schemas.requests.take_definitions(true);
    named.extend(schemas.answers.take_definitions(true));
    let components = json!({
        "securitySchemes": { "key": { "type": "http", "scheme": "bearer" } },
        "responses": {
            "Refusal": { "description": "The request is refused", "content": { JSON: { "schema": refusal } } },
        },
        "schemas": named,
    });
    let fields = [
        ("openapi", "3.1.0".into()),
        ("info", json!({ "title": "Quorate", "version": "1", "description": DESCRIPTION })),
        ("security", json!([{ "key": [] }])),
        ("paths", paths),
        ("components", components),
    ];
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
