//! Entry points for the fuzzer. They open no connection.

use httpd::Request;

pub use crate::api::fuzz_arguments as arguments;
use crate::guard::Guard;
use crate::{Ensemble, Options};

/// True if a console with this access token would run the request.
#[must_use]
pub fn is_admitted(request: &Request, token: Option<&str>) -> bool {
    let options = Options::on_loopback(0, Ensemble::default(), 0);
    let guard = Guard::new(&Options { token: token.map(str::to_owned), ..options });
    let head = &request.head;
    guard.allows_host(&head.headers) && guard.check_api(&head.headers).is_ok()
}
