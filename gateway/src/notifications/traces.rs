//! Exports jobs as OpenTelemetry traces, with one span per job from its submission to its end.

use std::{
    env,
    time::{Duration, SystemTime},
};

use client::exit::CommandError;
use opentelemetry::{
    KeyValue,
    trace::{Span as _, Status, Tracer as _, TracerProvider as _},
};
use opentelemetry_otlp::SpanExporter;
use opentelemetry_sdk::{
    Resource,
    resource::EnvResourceDetector,
    trace::{SdkTracer, SdkTracerProvider},
};
use wire::status::{JobState, JobStatus};

/// The standard variables that name a collector. Other standard variables set headers, the service name and
/// so on.
const COLLECTORS: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"];

pub(crate) struct Traces {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
}

impl Traces {
    /// Returns `None` if no collector is configured.
    pub(crate) fn from_environment() -> Result<Option<Self>, CommandError> {
        let named = COLLECTORS.iter().find_map(|name| env::var(name).ok().filter(|value| !value.is_empty()));
        let Some(collector) = named else { return Ok(None) };
        if !collector.starts_with("http://") {
            let reason = format!(
                "cannot send traces to {collector}; use an address that begins with http://, such as that of a local collector"
            );
            return Err(CommandError::Input(reason));
        }
        let exporter = SpanExporter::builder().with_http().build();
        let exporter = exporter.map_err(|error| {
            CommandError::Input(format!("traces cannot be sent to the collector: {error}"))
        })?;
        let name = env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
        // Later sources override earlier ones: `OTEL_RESOURCE_ATTRIBUTES`, then `OTEL_SERVICE_NAME`.
        let resource = Resource::builder_empty()
            .with_service_name("quorate")
            .with_detector(Box::new(EnvResourceDetector::new()))
            .with_attributes(name.map(|name| KeyValue::new("service.name", name)))
            .build();
        let provider =
            SdkTracerProvider::builder().with_resource(resource).with_batch_exporter(exporter).build();
        let tracer = provider.tracer("quorate");
        Ok(Some(Self { provider, tracer }))
    }

    /// Exports a span for a job that has just ended.
    pub(crate) fn export(&self, job: &JobStatus) {
        let now = SystemTime::now();
        let progress = &job.progress;
        let count =
            |name: &'static str, count: u64| KeyValue::new(name, i64::try_from(count).unwrap_or(i64::MAX));
        let attributes = [
            KeyValue::new("quorate.job", job.job.to_string()),
            count("quorate.tasks", progress.tasks),
            count("quorate.accepted", progress.accepted),
            count("quorate.disputes", progress.disputes),
            count("quorate.corrections", progress.corrections),
        ];
        let began = now.checked_sub(Duration::from_millis(job.age_ms)).unwrap_or(now);
        let span =
            self.tracer.span_builder(job.name.clone()).with_start_time(began).with_attributes(attributes);
        let mut span = span.start(&self.tracer);
        span.set_status(match progress.state {
            JobState::Reconciled => Status::Ok,
            state => Status::error(state.to_string()),
        });
        span.end_with_timestamp(now);
    }

    /// Flushes the pending spans.
    pub(crate) fn finish(&self) {
        // If the collector is unreachable, the spans are lost.
        let _ = self.provider.shutdown();
    }
}
