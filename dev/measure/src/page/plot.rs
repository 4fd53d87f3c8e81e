//! The SVG plot of the ratios to Apache ZooKeeper.

use anyhow::Result;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::grid::RATIO_MIN;
use crate::summary::{Spread, Summary};

const TITLE: &str = "Improvement over a tuned Apache ZooKeeper";
/// Sizes in pixels.
const WIDTH: u32 = 820;
const FRAME_HEIGHT: u32 = 64;
const BAR_HEIGHT: u32 = 20;
const LABELS_WIDTH: u32 = 400;
const TICKS: [f64; 9] = [0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0];
const GRID: RGBColor = RGBColor(0xe0, 0xdc, 0xd6);
const TARGET: RGBColor = RGBColor(0x1f, 0x5f, 0xa8);
const BAR: RGBColor = RGBColor(0xb7, 0x41, 0x0e);

/// Plots each summary's ratio: the median as a bar, and the range over all rounds as a line.
pub fn ratios<'a>(summaries: impl Iterator<Item = &'a Summary>) -> Result<String> {
    plot(summaries, None)
}

/// Plots the ratios of the grid's cells, with a vertical line at their target.
pub fn grid(cells: &[Summary]) -> Result<String> {
    plot(cells.iter(), Some(RATIO_MIN))
}

fn plot<'a>(summaries: impl Iterator<Item = &'a Summary>, target: Option<f64>) -> Result<String> {
    let bar = |it: &Summary| Some((format!("{}: {}", it.title(), it.metric.name), it.ratio()?));
    let mut svg = String::new();
    draw(&Vec::from_iter(summaries.filter_map(bar)), target, &mut svg)?;
    Ok(svg)
}

fn draw(bars: &[(String, Spread)], target: Option<f64>, svg: &mut String) -> Result<()> {
    let (min, max) =
        bars.iter().fold((1.0, 1.0), |(min, max), (_, it)| (it.min.min(min), it.max.max(max)));
    let range = min / 1.2..max * 1.2;
    let ticks = TICKS.into_iter().filter(|it| range.contains(it)).collect();
    let height = FRAME_HEIGHT + BAR_HEIGHT * u32::try_from(bars.len())?;
    let root = SVGBackend::with_string(svg, (WIDTH, height)).into_drawing_area();
    root.fill(&WHITE)?;
    let mut chart = (ChartBuilder::on(&root).margin(8).margin_left(LABELS_WIDTH))
        .caption(TITLE, ("sans-serif", 17))
        .x_label_area_size(18)
        .build_cartesian_2d(
            range.clone().log_scale().with_key_points(ticks),
            bars.len() as f64 - 0.5..-0.5,
        )?;
    (chart.configure_mesh().disable_y_mesh().bold_line_style(GRID))
        .x_label_formatter(&|tick| format!("{tick}×"))
        .draw()?;
    let font = TextStyle::from(("sans-serif", 14)).pos(Pos::new(HPos::Right, VPos::Center));
    for (y, (label, ratio)) in (0..).map(f64::from).zip(bars) {
        let corners = [(1.0, y - 0.3), (ratio.median, y + 0.3)];
        chart.draw_series([Rectangle::new(corners, BAR.filled())])?;
        chart.draw_series([PathElement::new([(ratio.min, y), (ratio.max, y)], BLACK)])?;
        let (x, y) = chart.backend_coord(&(range.start, y));
        root.draw_text(label, &font, (x - 6, y))?;
    }

    if let Some(target) = target {
        let ends = [(target, -0.5), (target, bars.len() as f64 - 0.5)];
        chart.draw_series([PathElement::new(ends, TARGET)])?;
    }
    Ok(root.present()?)
}
