//! What operators do with a server's files. Each habit runs on Apache ZooKeeper, to show that it is
//! safe there, and on Rookeeper. The other tests cover what only Rookeeper promises.

/// Runs each function, which takes a `&Kind`, as one test for each implementation.
macro_rules! on_both {
    ($($habit:ident),* $(,)?) => {$(
        mod $habit {
            #[test]
            fn java() -> anyhow::Result<()> {
                super::$habit(&harness::JAVA)
            }

            #[test]
            fn rookeeper() -> anyhow::Result<()> {
                super::$habit(&harness::Kind::rookeeper())
            }
        }
    )*};
}

mod clean_up;
mod dynamic_file;
mod file_systems;
mod full_disk;
mod live_copy;
mod snapshot_backup;
mod support;
mod under_root;
