//! Renders families in Prometheus's text format 0.0.4, with the encoder of the `prometheus` crate.

use prometheus::TextEncoder;
use prometheus::proto::{self, MetricType};

use super::family::{Family, Labels, Sample};

/// Renders the families. If `names` has any, only the samples with those names are kept.
#[must_use]
pub fn render_text(families: &[Family], names: &[String]) -> String {
    let is_wanted = |line: &&str| {
        let name = line.split(['{', ' ']).next().unwrap_or_default();
        names.is_empty() || names.iter().any(|wanted| wanted == name)
    };

    let mut page = String::new();
    for family in families {
        let Some(model) = to_model(family) else { continue };
        let text = TextEncoder::new().encode_to_string(&[model]);
        let text = text.expect("a family has a name and a series");

        let (mut comments, mut samples): (Vec<_>, Vec<_>) =
            text.split_inclusive('\n').partition(|line| line.starts_with('#'));
        samples.retain(is_wanted);

        // The encoder lacks this type, which is the default.
        if family.series.values().any(|sample| matches!(sample, Sample::Untyped(_))) {
            comments.retain(|line| !line.starts_with("# TYPE "));
        }
        if !samples.is_empty() {
            page.extend(comments.into_iter().chain(samples));
        }
    }
    page
}

/// Returns `None` for a family without series.
fn to_model(family: &Family) -> Option<proto::MetricFamily> {
    let mut model = proto::MetricFamily::default();
    model.set_name(family.name.clone());
    model.set_help(family.help.clone());
    model.set_field_type(match family.series.values().next()? {
        Sample::Counter(_) => MetricType::COUNTER,
        Sample::Gauge(_) | Sample::Untyped(_) => MetricType::GAUGE,
        Sample::Summary { .. } => MetricType::SUMMARY,
        Sample::Histogram { .. } => MetricType::HISTOGRAM,
    });
    model.set_metric(family.series.iter().map(|(labels, it)| to_metric(labels, it)).collect());
    Some(model)
}

fn to_metric(labels: &Labels, sample: &Sample) -> proto::Metric {
    let label = |(name, value): &(String, String)| {
        build(|label: &mut proto::LabelPair| {
            label.set_name(name.clone());
            label.set_value(value.clone());
        })
    };
    let quantile = |(rank, value): &(f64, f64)| {
        build(|quantile: &mut proto::Quantile| {
            quantile.set_quantile(*rank);
            quantile.set_value(*value);
        })
    };
    let bucket = |(bound, count): &(f64, u64)| {
        build(|bucket: &mut proto::Bucket| {
            bucket.set_upper_bound(*bound);
            bucket.set_cumulative_count(*count);
        })
    };

    let mut metric = proto::Metric::from_label(labels.iter().map(label).collect());
    match sample {
        Sample::Counter(value) => {
            metric.set_counter(build(|it: &mut proto::Counter| it.set_value(*value)));
        }
        Sample::Gauge(value) | Sample::Untyped(value) => {
            metric.set_gauge(build(|it: &mut proto::Gauge| it.set_value(*value)))
        }
        Sample::Summary { quantiles, count, sum } => {
            metric.set_summary(build(|summary: &mut proto::Summary| {
                summary.set_quantile(quantiles.iter().map(quantile).collect());
                summary.set_sample_count(*count);
                summary.set_sample_sum(*sum);
            }));
        }
        Sample::Histogram { buckets, count, sum } => {
            metric.set_histogram(build(|histogram: &mut proto::Histogram| {
                histogram.set_bucket(buckets.iter().map(bucket).collect());
                histogram.set_sample_count(*count);
                histogram.set_sample_sum(*sum);
            }));
        }
    }
    metric
}

fn build<T: Default>(set: impl FnOnce(&mut T)) -> T {
    let mut value = T::default();
    set(&mut value);
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LABEL_BYTES_MAX, SERIES_MAX};

    /// C-112
    #[test]
    fn labels_are_escaped_and_bounded() {
        let mut family = Family::new("a", "");
        family.insert(&[("key", "\"\\\n# x")], Sample::Gauge(1.0));
        family.insert(&[("key", &"x".repeat(LABEL_BYTES_MAX + 1))], Sample::Gauge(2.0));
        let expect = "# TYPE a gauge\na{key=\"\\\"\\\\\\n# x\"} 1\n";
        assert_eq!(render_text(std::slice::from_ref(&family), &[]), expect);
        for key in 0..2 * SERIES_MAX {
            family.insert(&[("key", &key.to_string())], Sample::Gauge(0.0));
        }
        assert_eq!(render_text(&[family], &[]).lines().count(), 1 + SERIES_MAX);
    }

    #[test]
    fn names_select_samples() {
        let histogram = Sample::Histogram { buckets: vec![(0.5, 1)], count: 2, sum: 1.5 };
        let families = [
            Family::single("a", "A.", histogram),
            Family::single("b", "B.", Sample::Counter(1.0)),
            Family::new("c", "C."),
        ];
        let expect = "# HELP a A.\n# TYPE a histogram\n\
            a_bucket{le=\"0.5\"} 1\na_bucket{le=\"+Inf\"} 2\n";
        assert_eq!(render_text(&families, &["a_bucket".into(), "c".into()]), expect);
    }
}
