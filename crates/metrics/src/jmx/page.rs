//! Collects the series of one scrape into families.

use std::collections::{BTreeMap, BTreeSet};

use super::rule::{Series, SeriesType};
use crate::Family;

const ORIGIN_LABEL: &str = "_objectname";

/// What happens if several attributes give one name and the same labels.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Repeated {
    /// As in the agent before 1.0, the others are dropped.
    KeepFirst,
    /// As in the agent from 1.0 on, every series of that name gets a label that names its origin.
    KeepEach,
}

/// The series by name. The first of a name decides its type and its help.
#[derive(Default)]
pub(super) struct Page(BTreeMap<String, Vec<Series>>);

impl Page {
    pub(super) fn add(&mut self, series: Series) {
        // From version 1.0 on, the agent appends this suffix. Both spellings suit both versions.
        if series.series_type == SeriesType::Counter && !series.name.ends_with("_total") {
            self.0.entry(format!("{}_total", series.name)).or_default().push(series.clone());
        }
        self.0.entry(series.name.clone()).or_default().push(series);
    }

    pub(super) fn into_families(self, repeated: Repeated) -> Vec<Family> {
        self.0.iter().filter_map(|(name, all)| to_family(name, all, repeated)).collect()
    }
}

fn to_family(name: &str, all: &[Series], repeated: Repeated) -> Option<Family> {
    let first = all.first()?;
    let distinct = BTreeSet::from_iter(all.iter().map(|series| &series.labels));
    let names_origins = repeated == Repeated::KeepEach && distinct.len() < all.len();

    // A later insertion replaces an earlier one, so the first series is inserted last.
    let mut family = Family::new(name, &first.help);
    for series in all.iter().rev() {
        let mut labels = series.labels.clone();
        if names_origins {
            labels.insert(ORIGIN_LABEL.into(), series.origin.clone());
        }

        let labels = Vec::from_iter(labels.iter().map(|(key, it)| (key.as_str(), it.as_str())));
        family.insert(&labels, first.series_type.sample(series.value));
    }
    Some(family)
}
