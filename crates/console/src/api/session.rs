//! Opens a tab's session, and reports its state.

use std::time::Duration;

use ops::{Credentials, Login};
use rookeeper_client::{Client, ClientBuilder, Sasl, State};
use serde_json::{Value, json};

use super::{Api, Arguments, Reply};
use crate::error::ApiError;
use crate::limits::Limits;

/// How long a request waits for a server. It covers an election.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Prepares a session with `servers`, without a tab's credentials.
pub(super) fn builder(api: &Api, servers: &str) -> ClientBuilder {
    let settings = &api.ensemble.settings;
    let reply_bytes = u32::try_from(Limits::new(api.memory_bytes).reply_bytes).unwrap_or(u32::MAX);
    settings
        .connect_to(servers)
        .allow_read_only()
        .connect_timeout(CONNECT_TIMEOUT)
        .response_bytes_max(settings.reply_bytes_max.unwrap_or(reply_bytes))
}

/// Starts a session. One without credentials needs no server yet, so the page also works while
/// the ensemble is down.
pub(super) async fn open(api: &Api, arguments: &Arguments) -> Reply {
    let Api { ensemble, tabs, .. } = api;
    let builder = builder(api, &ensemble.servers);

    if !arguments.has("scheme") {
        return Ok(json!({ "tab": tabs.open(builder, Login::Anonymous)? }));
    }

    let tab = tabs.open(builder, read_login(arguments)?)?;
    let client = tabs.client(&tab)?.ok_or_else(ApiError::refused)?;
    if let Err(error) = check_accepted(&client).await {
        tabs.close(&tab);
        return Err(error);
    }
    Ok(json!({ "tab": tab }))
}

fn read_login(arguments: &Arguments) -> Result<Login, ApiError> {
    let user = arguments.text("user")?;
    let password = arguments.text("password")?;
    match arguments.text("scheme")? {
        "digest" => Ok(Login::Auth(Credentials {
            scheme: "digest".into(),
            id: format!("{user}:{password}"),
        })),
        "sasl" => match Sasl::password(user, password).load() {
            Ok(sasl) => Ok(Login::Sasl(sasl)),
            Err(error) => Err(ApiError::invalid(error.to_string())),
        },
        _ => Err(ApiError::invalid("scheme must be digest or sasl")),
    }
}

/// Fails unless the server answers this session's requests, as it does not under enforced
/// authentication.
pub(super) async fn check_accepted(client: &Client) -> Result<(), ApiError> {
    match client.exists("/").await.map_err(ApiError::from) {
        Err(error) if error.kind != "NoAuth" => Err(error),
        _ => Ok(()),
    }
}

/// `client` is `None` after the server refused the session.
pub(super) fn status(api: &Api, client: Option<&Client>, cause: Option<String>) -> Value {
    let status = client.map(Client::status);
    let state = match status.map_or(State::AuthFailed, |status| status.state) {
        State::Connected => "connected",
        State::ReadOnly => "read-only",
        State::Connecting => "connecting",
        State::AuthFailed => "refused",
        _ => "disconnected",
    };

    json!({
        "servers": api.ensemble.servers,
        "ensembles": api.names,
        "isReadOnly": api.ensemble.is_read_only,
        "state": state,
        "session": status.and_then(|status| status.session).map(|id| format!("{:#x}", id.0)),
        "cause": cause,
    })
}

pub(super) async fn identities(client: &Client) -> Reply {
    let ids = client.who_am_i().await?;
    Ok(ids.iter().map(|id| format!("{}:{}", id.scheme(), id.name())).collect())
}
