//! Each case of the client library against one Rookeeper server.

use anyhow::Result;
use compat::Kind;
use compat::library::client;

macro_rules! define_tests {
    ($($root:literal => $module:ident::$name:ident,)*) => {$(
        #[test]
        fn $name() -> Result<()> {
            let mut fixture = client::Fixture::start(&[Kind::under_test()])?;
            fixture.run($root, client::$module::$name)
        }
    )*};
}

compat::with_client_cases!(define_tests);
