//! Programs written against a release's client and recipes still compile and run.

use anyhow::Result;

use crate::release::{TIMEOUT, start_server};

/// Runs `example` against a new server, whose address it receives.
fn run<T>(example: impl AsyncFnOnce(&str) -> Result<T>) -> Result<T> {
    let server = start_server()?;
    let address = server.addr().to_string();
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(async { tokio::time::timeout(TIMEOUT, example(&address)).await? })
}

/// Defines the tests of a release's examples, inside a module whose path is its `api` folder.
macro_rules! example_tests {
    ($($recipe:ident)*) => {
        use anyhow::{Error, Result, ensure};
        use rookeeper_client::Client;
        use rookeeper_recipes::Sessions;

        use super::run;

        #[test]
        fn client_configuration() -> Result<()> {
            let seen =
                run(async |at| client::configuration::run(at).await.map_err(Error::from_boxed))?;
            assert_eq!(seen.last().unwrap(), "colour=red");
            Ok(())
        }

        #[test]
        fn client_lock() -> Result<()> {
            let turns = run(async |at| client::lock::run(at).await.map_err(Error::from_boxed))?;
            assert_eq!(turns, 20);
            Ok(())
        }

        #[test]
        fn client_servers() -> Result<()> {
            let seen = run(async |at| client::servers::run(at).await.map_err(Error::from_boxed))?;
            assert_eq!(seen, ["10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80"]);
            Ok(())
        }

        fn run_recipe(name: &str) -> Result<()> {
            run(async |address| {
                let sessions = Sessions::open(Client::connect(address)).await?;
                ensure!(recipes::run(name, sessions).await?, "no example named {name}");
                Ok(())
            })
        }

        $(#[test]
        fn $recipe() -> Result<()> {
            run_recipe(stringify!($recipe))
        })*

        #[test]
        fn every_recipe_example_has_a_test() {
            assert_eq!(recipes::NAMES, [$(stringify!($recipe)),*]);
        }
    };
}

#[path = "fixtures/f674c75/api"]
mod commit_f674c75 {
    #[rustfmt::skip]
    #[allow(deprecated, dead_code, clippy::all, reason = "frozen copies of released code")]
    mod client {
        pub mod configuration;
        pub mod lock;
        pub mod servers;
    }

    #[rustfmt::skip]
    #[allow(deprecated, dead_code, clippy::all, reason = "frozen copies of released code")]
    #[path = "recipes/main.rs"]
    mod recipes;

    #[rustfmt::skip]
    #[allow(deprecated, clippy::all, reason = "written against the release")]
    mod reexports;

    example_tests! {
        acquire_all barrier cache configuration counter double_barrier jobs leader_latch
        leader_selector member monitor mutex names numbers persistent_node queue read_write_lock
        semaphore services shared_value shards ttl_node
    }
}

#[path = "fixtures/3c3acd05/api"]
mod commit_3c3acd05 {
    #[rustfmt::skip]
    #[allow(deprecated, dead_code, clippy::all, reason = "frozen copies of released code")]
    mod client {
        pub mod configuration;
        pub mod lock;
        pub mod servers;
    }

    #[rustfmt::skip]
    #[allow(deprecated, dead_code, clippy::all, reason = "frozen copies of released code")]
    #[path = "recipes/main.rs"]
    mod recipes;

    example_tests! {
        acquire_all barrier cache configuration counter double_barrier jobs leader_latch
        leader_selector member monitor mutex names numbers persistent_node queue read_write_lock
        semaphore services shared_value shards ttl_node
    }
}

#[path = "fixtures/d6ddecb3/api"]
mod commit_d6ddecb3 {
    #[rustfmt::skip]
    #[allow(deprecated, dead_code, clippy::all, reason = "frozen copies of released code")]
    mod client {
        pub mod configuration;
        pub mod lock;
        pub mod servers;
    }

    #[rustfmt::skip]
    #[allow(deprecated, dead_code, clippy::all, reason = "frozen copies of released code")]
    #[path = "recipes/main.rs"]
    mod recipes;

    #[rustfmt::skip]
    #[allow(deprecated, clippy::all, reason = "written against the release")]
    mod traits;

    example_tests! {
        barrier cache configuration counter double_barrier jobs leader_latch leader_selector
        member monitor multi_lock mutex names numbers persistent_node queue read_write_lock
        semaphore services shared_value shards ttl_node
    }
}

#[path = "fixtures/29a49f18/api"]
mod commit_29a49f18 {
    #[rustfmt::skip]
    #[allow(deprecated, clippy::all, reason = "written against the release")]
    mod additions;
}
