//! Plots throughput and latency against the batch size and the number of workers.

use std::{ops::Range, path::Path};

use plotters::{
    coord::Shift,
    prelude::{
        ChartBuilder, Circle, Color, DrawingArea, IntoDrawingArea, IntoLogRange, LineSeries, PathElement,
        SVGBackend, TextStyle,
    },
    style::{BLACK, Palette, Palette99, WHITE},
};
use serde::Serialize;

use super::load::{CHECK, Latency, Rate};

/// Size in pixels.
const SIZE: (u32, u32) = (1200, 840);

/// One point of the sweep.
#[derive(Debug, Clone, Serialize)]
pub struct SweepPoint {
    /// The number of checks per task.
    pub batch: u32,
    pub workers: u32,
    pub rate: Rate,
    /// The latency of one task.
    pub latency: Latency,
}

/// A named series of points in a panel.
type PlotSeries = (&'static str, Vec<(f64, f64)>);
type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type DrawResult = Result<(), Box<dyn std::error::Error + Send + Sync>>;

/// Draws the sweep into an SVG file. The points with the fewest workers are plotted against the batch size,
/// and the points with one check per task against the number of workers.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn draw(points: &[SweepPoint], path: &Path) -> DrawResult {
    let title = format!("Quorate: `{CHECK}`, majority of three, signed, on one machine");
    let root = SVGBackend::new(path, SIZE).into_drawing_area();
    root.fill(&WHITE)?;
    let root = root.titled(&title, TextStyle::from(("sans-serif", 22)))?;
    let areas = root.split_evenly((2, 2));
    let workers = points.iter().map(|point| point.workers).min().unwrap_or(0);
    let of_batches: Vec<&SweepPoint> = points.iter().filter(|point| point.workers == workers).collect();
    let of_workers: Vec<&SweepPoint> = points.iter().filter(|point| point.batch == 1).collect();
    let batch = |point: &SweepPoint| f64::from(point.batch);
    let worker_count = |point: &SweepPoint| f64::from(point.workers);
    let [rate_by_batch, latency_by_batch, rate_by_workers, latency_by_workers] = &areas[..] else {
        return Ok(());
    };
    panel(rate_by_batch, "checks per second", "checks per task", &rates(&of_batches, batch))?;
    panel(
        latency_by_batch,
        "one task on an idle cluster, ms",
        "checks per task",
        &times(&of_batches, batch),
    )?;
    panel(rate_by_workers, "checks per second, one per task", "workers", &rates(&of_workers, worker_count))?;
    panel(
        latency_by_workers,
        "one check on an idle cluster, ms",
        "workers",
        &times(&of_workers, worker_count),
    )?;
    root.present()?;
    Ok(())
}

/// Draws the error rate against the overhead into an SVG file, with one panel per percentage of colluders and
/// one line per policy.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn draw_costs(panels: &[(u32, Vec<PlotSeries>)], path: &Path) -> DrawResult {
    let root = SVGBackend::new(path, SIZE).into_drawing_area();
    root.fill(&WHITE)?;
    for ((colluding, lines), area) in panels.iter().zip(root.split_evenly((panels.len(), 1))) {
        let title = format!("share of wrong values if {colluding} % collude (none is drawn as one task)");
        panel(&area, &title, "computations of a task beyond the first", lines)?;
    }
    Ok(root.present()?)
}

fn rates(points: &[&SweepPoint], x_of: impl Fn(&SweepPoint) -> f64) -> Vec<PlotSeries> {
    vec![("rate", points.iter().map(|point| (x_of(point), point.rate.checks_per_s)).collect())]
}

fn times(points: &[&SweepPoint], x_of: impl Fn(&SweepPoint) -> f64) -> Vec<PlotSeries> {
    let line =
        |of: fn(&Latency) -> f64| points.iter().map(|point| (x_of(point), of(&point.latency))).collect();
    vec![
        ("p50", line(|times| times.p50_ms)),
        ("p99", line(|times| times.p99_ms)),
        ("p99.9", line(|times| times.p999_ms)),
    ]
}

/// Returns the smallest range between powers of ten that contains all values.
fn decades(values: impl Iterator<Item = f64>) -> Range<f64> {
    let (low, high) =
        values.fold((f64::MAX, f64::MIN_POSITIVE), |(low, high), value| (low.min(value), high.max(value)));
    let low = 10_f64.powf(low.max(f64::MIN_POSITIVE).log10().floor());
    low..10_f64.powf(high.log10().ceil()).max(low * 10.0)
}

fn panel(area: &Area<'_>, title: &str, x_label: &str, lines: &[PlotSeries]) -> DrawResult {
    let all = || lines.iter().flat_map(|(_, points)| points);
    let x = decades(all().map(|point| point.0));
    let y = decades(all().map(|point| point.1));
    let mut chart = ChartBuilder::on(area)
        .margin(12)
        .caption(title, ("sans-serif", 18))
        .x_label_area_size(40)
        .y_label_area_size(70)
        .build_cartesian_2d(x.log_scale(), y.log_scale())?;
    chart.configure_mesh().x_desc(x_label).light_line_style(BLACK.mix(0.04)).draw()?;
    for (number, (name, points)) in lines.iter().enumerate() {
        let color = Palette99::pick(number).to_rgba();
        let line = chart.draw_series(LineSeries::new(points.iter().copied(), color.stroke_width(2)))?;
        line.label(*name)
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 16, y)], color.stroke_width(2)));
        chart.draw_series(points.iter().map(|point| Circle::new(*point, 3, color.filled())))?;
    }
    if lines.len() > 1 {
        chart
            .configure_series_labels()
            .border_style(BLACK.mix(0.2))
            .background_style(WHITE.mix(0.8))
            .draw()?;
    }
    Ok(())
}
