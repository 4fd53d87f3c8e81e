//! Runs the recipes' examples unchanged.

use anyhow::Result;
use harness::library::recipes::{block_on, expect, sessions_on, test_bed, within};

#[expect(dead_code, reason = "the example's main is not called")]
#[path = "../../../crates/recipes/examples/recipes/main.rs"]
mod recipes;

fn run_example(name: &str) -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let is_known = within(name, recipes::run(name, sessions_on(&bed).await?)).await??;
        expect(name, &is_known, &true)
    })
}

macro_rules! define_tests {
    ($($name:ident)*) => {
        $(
            #[test]
            fn $name() -> Result<()> {
                run_example(stringify!($name))
            }
        )*

        #[test]
        fn every_example_has_a_test() {
            assert_eq!(recipes::NAMES, [$(stringify!($name)),*]);
        }
    };
}

define_tests! {
    barrier cache configuration counter double_barrier jobs leader_latch
    leader_selector member monitor multi_lock mutex names numbers persistent_node queue
    read_write_lock semaphore services shared_value shards ttl_node
}
