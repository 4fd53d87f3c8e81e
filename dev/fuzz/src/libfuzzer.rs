//! Runs a target under libFuzzer.
//!
//! `ROOKEEPER_FUZZ` names the target. `ROOKEEPER_UNPACK` names a folder that receives the initial
//! inputs. If `ROOKEEPER_PACK` is set, the inputs in that folder become the saved corpus and
//! nothing is run.

use std::env::var_os;
use std::path::Path;
use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;

use crate::{TARGETS, Target, pack, unpack};

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("ROOKEEPER_FUZZ").unwrap_or_default();
    let target = TARGETS.iter().find(|target| target.name == name);
    *target.unwrap_or_else(|| panic!("ROOKEEPER_FUZZ={name} names no target"))
});

fn initialize() {
    if var_os("ROOKEEPER_FUZZ").is_none() {
        // `cargo test --all-features` gets here.
        eprintln!("the feature `campaign` replaces the seeded tests; use `cargo xtask fuzz`");
        std::process::exit(0);
    }
    if let Some(folder) = var_os("ROOKEEPER_UNPACK") {
        unpack(&TARGET, Path::new(&folder)).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
    }
    if let Some(folder) = var_os("ROOKEEPER_PACK") {
        pack(&TARGET, Path::new(&folder)).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
        std::process::exit(0);
    }
}

fuzz_target!(init: initialize(), |bytes: &[u8]| TARGET.feed(bytes));
