//! Fuzz targets for the HTTP ports: queries, headers and bodies, and the console's requests.

use std::cell::RefCell;
use std::io::{self, Read};
use std::task::{Context, Poll};
use std::time::Duration;

use httpd::{Connection, Handler, Request, Response, Service, StatusCode, respond_text};

const BODY_BYTES_MAX: u64 = 64;
const TOKEN: &str = "0123456789abcdef";

/// A client that has sent these bytes, and reads every response.
struct Sent<'b>(RefCell<&'b [u8]>);

impl Connection for Sent<'_> {
    fn poll_read(&self, _: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(self.0.borrow_mut().read(buffer))
    }

    fn poll_write(&self, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn close_output(&self) {}

    fn peer_subject(&self) -> Option<String> {
        None
    }

    fn sends_hsts(&self) -> bool {
        false
    }
}

/// Passes each request to the checks of the admin server and of the console.
struct Checks;

impl Handler for Checks {
    async fn handle(&self, mut request: Request) -> Response {
        assert!(!server::fuzz_admission(&request), "a snapshot is granted without SASL");
        let header = |name| request.head.headers.get(name).map(|value| value.as_bytes());
        if console::fuzz::is_admitted(&request, Some(TOKEN)) {
            assert!(header("authorization").is_some_and(|it| it.ends_with(TOKEN.as_bytes())));
        }
        if console::fuzz::is_admitted(&request, None) {
            assert!(header("origin").zip(header("host")).is_some_and(|it| it.0.ends_with(it.1)));
        }
        let values: String = request.query("name[]").chain(request.query("limit")).collect();
        match request.read_body(BODY_BYTES_MAX).await {
            Ok(body) => {
                assert!(body.len() as u64 <= BODY_BYTES_MAX);
                respond_text(StatusCode::OK, &values)
            }
            Err(error) => respond_text(error.status(), &error.to_string()),
        }
    }
}

/// Serves the input as all that a client sends on one connection.
pub(crate) fn http(bytes: &[u8]) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let service = Service::new(Checks, Duration::from_secs(3600), 0);
    let (sent, peer) = (Sent(RefCell::new(bytes)), ([127, 0, 0, 1], 1).into());
    runtime.expect("a runtime").block_on(service.serve(&sent, peer));
}

pub(crate) fn http_examples() -> Vec<Vec<u8>> {
    let streams = [
        "GET /metrics?name%5B%5D=a+b&limit=%C3%A9&name[]=%z HTTP/1.1\r\nHost: [::1]:80\r\n\r\n\
         HEAD http://a/commands/snapshot HTTP/1.0\r\nAuthorization: digest a:b\r\n\r\n",
        "POST /commands/restore HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: ip\r\n\
         Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n2;a\r\nab\r\n0\r\nA: b\r\n\r\n",
        "POST /api/open HTTP/1.1\r\nHost: localhost:1\r\nOrigin: http://localhost:1\r\n\
         Authorization: Bearer 0123456789abcdef\r\nContent-Length: 2\r\n\r\n{}",
        "POST /api/get HTTP/1.0\r\nHost: localhost\r\nOrigin: https://localhost:8\r\n\
         X-Forwarded-For: ::1\r\nAuthorization: x509\r\nContent-Length: 99\r\n\r\n{",
    ];
    streams.map(Vec::from).into()
}

pub(crate) fn console_examples() -> Vec<Vec<u8>> {
    let bodies = [
        r#"{"path":"/a/b","version":3,"data":"xLBhw6li","value":"\u00e9","isMove":true}"#,
        r#"{"acl":["world:anyone:r","ip:10.0.0.0/8:cdrwa","digest:a:b:w"],"data":null}"#,
        r#"{"scheme":"digest","user":"a\"","password":"b"}"#,
        r#"{"text":"%YAML 1.2\n---\na: &x [1, {b: 'c'}]\n? *x\n: !!str |\n  d\ne:\n- \"\\x41\"\n"}"#,
        r#"{"path":"/","file":"W3sicGF0aCI6Ii9hIiwidGV4dCI6ImIifV0="}"#,
    ];
    bodies.map(Vec::from).into()
}
