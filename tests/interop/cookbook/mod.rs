//! Runs the cookbook: the shell blocks of each page, and its programs in `examples`.
//!
//! The tests of this file kill a client and wait for its session to expire, so CI runs them only
//! with `--full` or `--only cookbook`. It always runs those of `faults`. `tutorial.rs` checks that
//! the pages quote the programs.

mod claims;
mod faults;
mod programs;
mod shell;

/// Declares the tests of each page: one for its shell blocks, and one for each pair of languages.
///
/// Languages that the page allows on one path meet Rust in both orders, so that each of them plays
/// every part. A language with a path of its own meets itself.
macro_rules! pages {
    ($($page:ident: $($pair:ident)*;)*) => {
        $(mod $page {
            #[test]
            fn shell() -> anyhow::Result<()> {
                super::shell::paste_page(&stringify!($page).replace('_', "-"))
            }

            $(#[test]
            fn $pair() -> anyhow::Result<()> {
                let page = stringify!($page).replace('_', "-");
                let (first, second) = super::programs::parse_pair(stringify!($pair))?;
                super::claims::$page(&super::programs::Stage::new(page)?, first, second)
            })*
        })*

        #[test]
        fn every_page_has_tests() -> anyhow::Result<()> {
            let pathspecs =
                ["docs/cookbook/*.md", ":!docs/cookbook/README.md", ":!docs/cookbook/*.zh-CN.md"];
            let mut pages = harness::workspace::files(&pathspecs)?;
            pages.sort();

            let path = |name: &str| format!("docs/cookbook/{}.md", name.replace('_', "-"));
            let tested = [$(std::path::PathBuf::from(path(stringify!($page)))),*];
            assert_eq!(pages, tested);
            assert_eq!(faults::PAGES, [$(stringify!($page)),*]);
            Ok(())
        }
    };
}

pages! {
    barriers_and_counters: java_rust rust_java python_rust rust_python;
    caches: java_rust python_java rust_python;
    configuration: java_rust rust_java python_rust rust_python;
    heartbeats: java_java python_python rust_rust;
    locks: java_rust rust_java python_python;
    machine_monitoring: java_rust rust_java python_rust rust_python;
    master_election: java_rust rust_java python_python;
    naming: java_rust rust_java python_rust rust_python;
    queues: java_rust rust_java python_python;
    servers_online: java_rust rust_java python_rust rust_python;
    service_discovery: java_rust rust_java python_python;
}
