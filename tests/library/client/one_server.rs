//! Each case of the client library against one Rookeeper server.

use anyhow::Result;
use harness::library::client;
use harness::{Conditions, Kind};

macro_rules! define_tests {
    ($($root:literal => $module:ident::$name:ident,)*) => {$(
        #[test]
        fn $name() -> Result<()> {
            let mut fixture = client::Fixture::single(&Kind::under_test(), Conditions::current())?;
            fixture.run($root, client::$module::$name)
        }
    )*};
}

harness::with_client_cases!(define_tests);
