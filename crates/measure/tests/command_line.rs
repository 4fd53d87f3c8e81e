//! Runs the binary. This test also makes `cargo test --no-run` build it, which the CI step
//! `benchmark` relies on.

use std::process::Command;

#[test]
fn an_unknown_row_is_reported_before_anything_is_built() {
    let output = Command::new(env!("CARGO_BIN_EXE_measure")).arg("R9").output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("unknown row R9"));
}
