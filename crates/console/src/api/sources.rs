//! Chooses where a tab's history comes from. History holds old secrets, so each source has a check:
//!
//! - The files of the console's own server need a session with the scheme `super`.
//! - An admin port checks that the tab's credentials are the superuser's.
//! - Other files pass through `visibility`, unless the console is a local operator.

use std::sync::Arc;

use inspect::backup::archive::Synced;
use inspect::history::{Directory, NEEDS_CREDENTIALS, Server, Source};
use ops::Login;
use rookeeper_client::Client;

use super::session::check_accepted;
use super::visibility::{IS_HIDDEN, Visibility};
use super::{Api, wait_for_turn};
use crate::error::ApiError;

const NO_SOURCE: &str = "this console has no source of history; on a member, run rookeeper console \
                         --config zoo.cfg, or name a Rookeeper server's admin port with \
                         --admin-url URL";

const NEEDS_SUPERUSER: &str =
    "history holds old secrets; sign in as the superuser, with the right password";

const NO_SUPERUSER: &str = "history holds old secrets, and this server has no superuser; set \
                            DigestAuthenticationProvider.superDigest, or run rookeeper console \
                            --config zoo.cfg on its machine";

const NEEDS_DIGEST: &str = "history holds old secrets; sign in with digest as the superuser";

impl Api {
    /// Runs `read` on another thread, with one source after the other until it succeeds.
    pub(super) async fn scan<T: Send + 'static>(
        &self,
        tab: &str,
        client: &Client,
        read: impl Fn(&Source, &[Source], Option<Visibility>) -> Result<T, String> + Send + 'static,
    ) -> Result<T, ApiError> {
        let files: Vec<_> =
            self.ensemble.directories.iter().cloned().map(Source::Directory).collect();
        let unfiltered = match self.find_superuser_files(client).await? {
            Some(own) => vec![Source::Directory(own)],
            None => match self.list_admin_ports(tab) {
                Err(_) if !files.is_empty() => Vec::new(),
                ports => ports?,
            },
        };
        if !files.is_empty() {
            check_accepted(client).await?;
        }

        let visibility =
            Visibility::new(&self.tabs.login(tab), 2 * self.limits().subtree_data_bytes);
        // No ACL applies to the sessions of a local operator.
        let visibility = self.ensemble.settings.local.is_none().then_some(visibility);

        let turn = wait_for_turn(self.scan_turn.clone().acquire_owned()).await?;
        let scan = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let whole = first_success(unfiltered.iter().map(|it| read(it, &unfiltered, None)));
            if let Some(Ok(whole)) = whole {
                return Ok(whole);
            }
            let running = files.iter().filter(|it| it.is_running());
            let visible = first_success(running.map(|it| read(it, &files, visibility.clone())));
            visible.or(whole).unwrap_or_else(|| Err("no server is running".into()))
        });

        let result = scan.await.unwrap_or_else(|error| Err(error.to_string()));
        result.map_err(|message| {
            let is_denied = message.ends_with(NEEDS_CREDENTIALS) || message == IS_HIDDEN;
            let kind = if is_denied { "NoAuth" } else { "Failed" };
            ApiError::new(kind, message.replace(" (--auth)", ""))
        })
    }

    /// The files of the console's own server, if that has made the session its superuser. The
    /// tab's user name shows nothing, because a digest sign-in accepts any password.
    async fn find_superuser_files(&self, client: &Client) -> Result<Option<Directory>, ApiError> {
        let Some(host) = &self.ensemble.host_files else { return Ok(None) };
        if !client.who_am_i().await?.iter().any(|id| id.scheme() == "super") {
            return Ok(None);
        }

        // A member's log can end with transactions that are not committed. The tab's own session
        // asks how far they are, because the server may refuse one without credentials.
        client.sync("/").await?;
        let server = self.ensemble.servers.clone();
        let zxid = client.last_zxid();
        let synced = move |_: bool| {
            Ok(Some(Synced { server: server.clone(), zxid, session: None, members: None }))
        };
        Ok(Some(Directory { sync: Some(Arc::new(synced)), ..host.directory.clone() }))
    }

    /// The admin ports, with the credentials of a tab.
    fn list_admin_ports(&self, tab: &str) -> Result<Vec<Source>, ApiError> {
        if self.ensemble.admin_ports.is_empty() {
            return Err(match &self.ensemble.host_files {
                Some(host) if host.has_superuser => ApiError::new("NoAuth", NEEDS_SUPERUSER),
                Some(_) => ApiError::new("Failed", NO_SUPERUSER),
                None => ApiError::new("Failed", NO_SOURCE),
            });
        }

        let login = match self.tabs.login(tab) {
            Login::Auth(it) => Some(format!("{} {}", it.scheme, it.id)),
            // Only the token earns the console's own address or certificate.
            Login::Anonymous | Login::Sasl(_) if self.has_token => None,
            Login::Anonymous | Login::Sasl(_) => return Err(ApiError::new("NoAuth", NEEDS_DIGEST)),
        };

        let with_login = |server: &Server| {
            let authorization = login.as_ref().unwrap_or(&server.authorization).clone();
            Source::Server(Server { authorization, ..server.clone() })
        };
        Ok(self.ensemble.admin_ports.iter().map(with_login).collect())
    }
}

/// The first success, or else the first error.
fn first_success<T>(
    mut results: impl Iterator<Item = Result<T, String>>,
) -> Option<Result<T, String>> {
    Some(results.next()?.or_else(|error| results.find_map(Result::ok).ok_or(error)))
}
