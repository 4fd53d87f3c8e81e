//! Each case of the client library against one Rookeeper server.

mod cases;

use anyhow::Result;
use compat::Kind;

macro_rules! define_tests {
    ($($root:literal => $module:ident::$name:ident,)*) => {$(
        #[test]
        fn $name() -> Result<()> {
            let folder = tempfile::tempdir()?;
            let mut fixture = cases::Fixture::start(&[Kind::under_test()], folder.path())?;
            fixture.run($root, cases::$module::$name)
        }
    )*};
}

cases::with_cases!(define_tests);
