//! `doctor` names each question that got no answer.

use crate::commands::ensemble::unanswered::{Fixture, is_needed};

#[test]
fn doctor_ends_with_each_missing_answer() {
    Fixture::new("*").drop_each_query("doctor zoo.cfg", "would start.", |query, code, output| {
        let is_named = output.contains("\nnot checked\n  ? ") && !output.contains("would start.");
        code == 0 && (!is_needed(query) || is_named)
    });
}
