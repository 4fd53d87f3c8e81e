//! Routes a request to an asset or to the API, and adds the security headers.

use std::rc::Rc;
use std::sync::Once;

use httpd::header::{HeaderName, HeaderValue, LOCATION};
use httpd::{BodyError, Handler, Method, Request, Response, StatusCode, respond, respond_text};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::api::{self, Api};
use crate::ensemble::FOLDERS;
use crate::error::ApiError;
use crate::guard::{self, Guard};
use crate::monitor::Monitor;
use crate::{Options, assets};

/// The size limit of a request that needs no session. A tab keeps the credentials in it.
const SESSIONLESS_BYTES_MAX: u64 = 16 << 10;

/// The size limit of a request without a file or data. A list of long paths is the largest.
const BODY_BYTES_MAX: u64 = 2 << 20;

/// Larger requests run one at a time, which bounds their memory.
const SMALL_BODY_BYTES: u64 = 256 << 10;

/// The header with the key of a tab's session.
const TAB: HeaderName = HeaderName::from_static("x-rookeeper-tab");

const PROXY_WARNING: &str = "warning: the console is behind a proxy, whose visitors match the ip \
                             ACLs of this host; set ROOKEEPER_CONSOLE_TOKEN";

const SECURITY_HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'; trusted-types 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-frame-options", "DENY"),
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];

pub(crate) struct App {
    guard: Guard,
    /// The folder and the API of each ensemble.
    apis: Vec<(String, Api)>,
    large_request: Semaphore,
    upload_bytes_max: u64,
    proxy_warning: Once,
}

impl App {
    pub(crate) fn new(mut options: Options, guard: Guard) -> App {
        let ensembles = std::mem::take(&mut options.ensembles);
        // Each has its own share, so that an ensemble that hangs cannot hold up the others.
        options.memory_bytes /= ensembles.len().max(1);
        let upload_bytes_max = options.limits().upload_bytes as u64;

        let names: Vec<String> = ensembles.iter().filter_map(|it| it.name.clone()).collect();
        let apis = ensembles.into_iter().map(|it| (it.folder(), Api::new(it, &options, &names)));
        App {
            upload_bytes_max,
            guard,
            apis: apis.collect(),
            large_request: Semaphore::new(1),
            proxy_warning: Once::new(),
        }
    }

    /// The monitor of each ensemble.
    pub(crate) fn monitors(&self) -> impl Iterator<Item = Rc<Monitor>> {
        self.apis.iter().map(|(_, api)| api.monitor())
    }

    async fn route(&self, request: Request) -> Response {
        if !self.guard.allows_host(&request.head.headers) {
            let text = "this host name is not allowed; run rookeeper console --allow-host NAME, \
                        or set rookeeper.consoleAllowHosts in a server";
            return respond_text(StatusCode::FORBIDDEN, text);
        }

        let path = request.head.uri.path().to_owned();
        let found = self.apis.iter().find_map(|(folder, api)| {
            Some((api, path.strip_prefix(folder).filter(|rest| rest.starts_with('/'))?))
        });
        let Some((api, path)) = found else { return self.redirect_to_folder(&path) };

        match (request.head.method == Method::POST, path.strip_prefix("/api/")) {
            (true, Some(operation)) => {
                let (status, reply) = match self.call(api, operation, request).await {
                    Ok(reply) => (StatusCode::OK, reply),
                    Err(error) => {
                        (error.status(), json!({ "failure": error.kind, "message": error.message }))
                    }
                };
                respond(status, "application/json", reply.to_string().into_bytes().into())
            }
            (false, None) => assets::respond_with(path),
            _ => respond_text(StatusCode::METHOD_NOT_ALLOWED, "use POST for /api/, and else GET"),
        }
    }

    /// Leads from the root to the first ensemble, and adds a missing slash. The location is
    /// relative, because a proxy may serve the console under a prefix.
    fn redirect_to_folder(&self, path: &str) -> Response {
        let location = self.apis.iter().find_map(|(folder, _)| match path {
            "/" => Some(format!(".{folder}/")),
            _ => (path == folder).then(|| format!("..{folder}/")),
        });
        let Some(location) = location.and_then(|it| HeaderValue::try_from(it).ok()) else {
            let is_folder = path.starts_with(FOLDERS);
            let text = if is_folder {
                "this console has no such ensemble"
            } else {
                "this console has named ensembles; open /"
            };
            return respond_text(StatusCode::NOT_FOUND, text);
        };

        let mut response = respond_text(StatusCode::FOUND, "");
        response.headers_mut().insert(LOCATION, location);
        response
    }

    async fn call(
        &self,
        api: &Api,
        operation: &str,
        mut request: Request,
    ) -> Result<Value, ApiError> {
        let headers = &request.head.headers;
        self.guard.check_api(headers)?;
        let is_proxied = guard::is_proxied(headers, request.head.version);
        if is_proxied && self.guard.lends_address_to_proxy() {
            self.proxy_warning.call_once(|| command::eprint_line(PROXY_WARNING));
        }

        let tab = guard::text(headers, &TAB).to_owned();
        let length = guard::text(headers, &httpd::header::CONTENT_LENGTH).parse::<u64>();
        let bytes_max = match operation {
            "open" | "close" | "trace-stop" | "cluster" | "series" | "member" | "digest" => {
                SESSIONLESS_BYTES_MAX
            }
            "import" | "preview-import" | "set" | "create" => self.upload_bytes_max,
            _ => BODY_BYTES_MAX,
        };
        let (bytes_max, _permit) = match length {
            Ok(length) if length > bytes_max => return Err(BodyError::TooLarge(bytes_max).into()),
            Ok(length) if length > SMALL_BODY_BYTES => {
                (bytes_max, Some(api::take_turn(&self.large_request).await?))
            }
            _ => (bytes_max.min(SMALL_BODY_BYTES), None),
        };

        let body = request.read_body(bytes_max).await?;
        let arguments = api::Arguments::parse(&body)?;
        drop(body);
        api.run(operation, &tab, &arguments, is_proxied).await
    }
}

impl Handler for App {
    async fn handle(&self, request: Request) -> Response {
        let mut response = self.route(request).await;
        for (name, value) in SECURITY_HEADERS {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}
