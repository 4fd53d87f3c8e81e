//! SVG plots of ratios, latencies and time series.

use std::ops::Range;

use anyhow::Result;
use plotters::coord::Shift;
use plotters::coord::combinators::{LogCoord, WithKeyPoints};
use plotters::coord::types::RangedCoordf64;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::subject::Subject::{self, Java, Rookeeper};
use crate::summary::{Spread, Summary, format_value};

/// Width and height in pixels. Two plots fit side by side on a page.
const SIZE: (u32, u32) = (490, 290);
const GRID: RGBColor = RGBColor(0xe0, 0xdc, 0xd6);

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
/// A chart with one labeled line per summary, and a logarithmic x axis.
type LineChart<'a, 'b> =
    ChartContext<'a, SVGBackend<'b>, Cartesian2d<WithKeyPoints<LogCoord<f64>>, RangedCoordf64>>;

/// Plots each summary's ratio: the median as a bar, and the range over all rounds as a line.
pub fn ratios(title: &str, summaries: &[&Summary]) -> Result<String> {
    let (labels, ratios): (Vec<&str>, Vec<Spread>) =
        summaries.iter().filter_map(|it| Some((it.row.title, it.ratio()?))).unzip();
    let values = ratios.iter().flat_map(|it| [it.min, it.max, 1.0]);
    draw(title, |area| {
        let mut chart = line_chart(area, &labels, span(values, 1.2, 3.5), "×")?;
        for (y, &Spread { min, median, max }) in (0..).map(f64::from).zip(&ratios) {
            let bar =
                Rectangle::new([(1.0, y - 0.3), (median, y + 0.3)], color(Rookeeper).filled());
            chart.draw_series([bar])?;
            chart.draw_series([PathElement::new([(min, y), (max, y)], BLACK)])?;
            let label = Text::new(format!("{median:.1}×"), (5, 0), font(HPos::Left));
            chart.draw_series([EmptyElement::at((max.max(1.0), y)) + label])?;
        }
        Ok(())
    })
}

/// Plots the medians of a latency for both servers.
pub fn latencies(title: &str, summaries: &[&Summary]) -> Result<String> {
    let (labels, pairs): (Vec<&str>, Vec<_>) = (summaries.iter())
        .filter_map(|it| Some((it.row.title, (it, [it.median(Java)?, it.median(Rookeeper)?]))))
        .unzip();
    let values_ms = pairs.iter().flat_map(|(_, pair)| pair.map(|us| us / 1000.0));
    draw(title, |area| {
        let mut chart = line_chart(area, &labels, span(values_ms, 14.0, 14.0), "")?;
        for (y, &(summary, [java, ours])) in (0..).map(f64::from).zip(&pairs) {
            let line = [(java / 1000.0, y), (ours / 1000.0, y)];
            chart.draw_series([PathElement::new(line, GRID.stroke_width(4))])?;
            for (subject, us, is_left) in
                [(Java, java, java < ours), (Rookeeper, ours, ours <= java)]
            {
                let (offset, anchor) = if is_left { (-7, HPos::Right) } else { (7, HPos::Left) };
                let dot = Circle::new((0, 0), 4, color(subject).filled());
                let text =
                    Text::new(format_value(us, summary.metric.unit), (offset, 0), font(anchor));
                chart.draw_series([EmptyElement::at((us / 1000.0, y)) + dot + text])?;
            }
        }
        legend(area)
    })
}

/// Plots the throughput of each round over time.
pub fn timeline(title: &str, summary: &Summary) -> Result<String> {
    let point = |(key, value): (&String, &f64)| {
        Some((key.strip_prefix("timeline/")?.parse::<f64>().ok()? / 60.0, value / 1000.0))
    };
    let series: Vec<(Subject, Vec<(f64, f64)>)> = (summary.records.iter())
        .map(|record| (record.subject, record.figures.iter().filter_map(point).collect()))
        .collect();
    let points = series.iter().flat_map(|(_, points)| points);
    let (minutes, peak) = points.fold((1.0, 1.0), |(x, y), it| (it.0.max(x), it.1.max(y)));
    draw(title, |area| {
        let mut chart = (ChartBuilder::on(area).margin(10).margin_top(20))
            .x_label_area_size(30)
            .y_label_area_size(40)
            .build_cartesian_2d(0.0..minutes.ceil(), 0.0..peak * 1.05)?;
        (chart.configure_mesh().max_light_lines(0).bold_line_style(GRID).y_labels(6))
            .x_label_formatter(&|minute| format!("{minute}"))
            .y_label_formatter(&|thousands| format!("{thousands}k"))
            .x_desc("minutes")
            .draw()?;
        for (subject, points) in series {
            chart.draw_series([PathElement::new(points, color(subject).stroke_width(2))])?;
        }
        legend(area)
    })
}

/// Returns an SVG document with a title, and with what `content` draws below it.
fn draw(title: &str, content: impl FnOnce(&Area<'_>) -> Result<()>) -> Result<String> {
    let mut svg = String::new();
    {
        let root = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
        root.fill(&WHITE)?;
        content(&root.margin(6, 0, 0, 0).titled(title, ("sans-serif", 17))?)?;
        root.present()?;
    }
    Ok(svg)
}

/// Draws the axes of a [`LineChart`]. The line of `labels[i]` has the y coordinate `i`.
fn line_chart<'a, 'b>(
    area: &'a Area<'b>,
    labels: &[&str],
    range: Range<f64>,
    unit: &str,
) -> Result<LineChart<'a, 'b>> {
    let ticks =
        [0.1, 1.0, 10.0, 100.0, 1000.0].into_iter().filter(|it| range.contains(it)).collect();
    let mut chart = (ChartBuilder::on(area).margin(8).margin_top(18).margin_left(218))
        .x_label_area_size(18)
        .build_cartesian_2d(
            range.clone().log_scale().with_key_points(ticks),
            labels.len() as f64 - 0.5..-0.5,
        )?;
    (chart.configure_mesh().disable_y_mesh().bold_line_style(GRID))
        .x_label_formatter(&|tick| format!("{tick}{unit}"))
        .draw()?;
    for (y, label) in (0..).map(f64::from).zip(labels) {
        let (x, y) = chart.backend_coord(&(range.start, y));
        area.draw_text(label, &font(HPos::Right), (x - 6, y - area.get_base_pixel().1))?;
    }
    Ok(chart)
}

/// Returns the range of `values`, widened by a factor on each side to leave room for labels.
fn span(values: impl Iterator<Item = f64>, left: f64, right: f64) -> Range<f64> {
    let (min, max) = values.fold((1.0, 1.0), |(min, max), it| (it.min(min), it.max(max)));
    min / left..max * right
}

fn legend(area: &Area<'_>) -> Result<()> {
    for (x, subject) in [(270, Java), (395, Rookeeper)] {
        area.draw(&Circle::new((x, 8), 4, color(subject).filled()))?;
        area.draw_text(subject.title(), &font(HPos::Left), (x + 8, 8))?;
    }
    Ok(())
}

fn color(subject: Subject) -> RGBColor {
    if subject == Rookeeper { RGBColor(0xb7, 0x41, 0x0e) } else { RGBColor(0x5b, 0x70, 0x83) }
}

fn font(anchor: HPos) -> TextStyle<'static> {
    TextStyle::from(("sans-serif", 13)).pos(Pos::new(anchor, VPos::Center))
}
