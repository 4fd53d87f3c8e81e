//! A client's tickets, and their renewal.
//!
//! A ticket is replaced after 80% of its lifetime, or once its server has refused it. If that fails,
//! it stays in use until it expires, so a short outage of the KDC goes unnoticed. No lock is held
//! during a request to a KDC.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;

use super::basics::{Credential, Principal, lock};
use super::config::{Config, default_ticket_cache, file_path};
use super::kdc::Kdc;
use super::keytab::Keytab;
use super::ticket_cache;
use super::transport::Transport;
use crate::jaas::Module;
use crate::{Error, Properties, Result, Service, bail, is_true};

/// Is called with the principal and the success of each attempt to get a ticket-granting ticket.
pub(crate) type LoginObserver = Box<dyn FnMut(&str, bool) + Send>;

/// The credentials of a `Krb5LoginModule`, and the tickets that they have earned.
pub(crate) struct Tickets {
    config: Config,
    transport: Transport,
    /// At least one of the cache and the keytab is there. The cache is tried first.
    cache: Option<PathBuf>,
    keytab: Option<Keytab>,
    /// The `principal` option, which the cache must match.
    client: Option<Principal>,
    canonicalizes: bool,
    server_realm: Option<String>,
    tgt: Mutex<Option<Credential>>,
    observer: Mutex<Option<LoginObserver>>,
    /// Service tickets, by the name that the caller gave.
    services: Mutex<BTreeMap<String, ServiceTicket>>,
}

struct ServiceTicket {
    credential: Credential,
    /// True once the server has refused it, which makes it due for renewal.
    is_refused: bool,
    /// True from a refusal until the KDC is next asked for a replacement.
    has_new_refusal: bool,
}

impl Tickets {
    pub(crate) fn new(
        module: &Module,
        service: Service,
        properties: Properties<'_>,
    ) -> Result<Self> {
        let config = Config::load(properties)?;
        let cache = is_true(module.option("useTicketCache"))
            .then(|| module.option("ticketCache").map_or_else(default_ticket_cache, String::from));
        let client =
            module.option("principal").map(|it| Principal::parse(it, config.default_realm()));

        // Active Directory would give a member the name of its account. That has no host, so the
        // other members would refuse it (C-232).
        let canonicalizes =
            service == Service::Client && config.default_switch("canonicalize") == Some(true);

        let tickets = Self {
            canonicalizes,
            cache: cache.as_deref().map(file_path),
            keytab: Keytab::of_module(module, &config)?,
            client: client.transpose()?,
            server_realm: properties("zookeeper.server.realm"),
            transport: Transport::default(),
            tgt: Mutex::default(),
            observer: Mutex::default(),
            services: Mutex::default(),
            config,
        };

        let realm = match (&tickets.keytab, cache) {
            (Some(keytab), _) => keytab.principal.realm.clone(),
            (None, Some(name))
                if ["KEYRING:", "KCM:", "DIR:", "API:"].iter().any(|it| name.starts_with(it)) =>
            {
                bail!("ticket cache {name} is not a file; run kinit -c FILE:path");
            }
            (None, _) => tickets.read_cache()?.client.realm,
        };
        tickets.config.kdcs(&realm)?;
        Ok(tickets)
    }

    pub(crate) fn observe(&self, observer: LoginObserver) {
        *lock(&self.observer) = Some(observer);
    }

    /// The stored ticket for `server`, unless it has expired.
    pub(crate) fn stored(&self, server: &str) -> Option<Credential> {
        let ticket = lock(&self.services).get(server).map(|ticket| ticket.credential.clone());
        ticket.filter(Credential::is_valid)
    }

    pub(crate) fn mark_refused(&self, server: &str) {
        if let Some(ticket) = lock(&self.services).get_mut(server) {
            ticket.is_refused = true;
            ticket.has_new_refusal = true;
        }
    }

    pub(crate) fn has_new_refusal(&self, server: &str) -> bool {
        lock(&self.services).get(server).is_some_and(|ticket| ticket.has_new_refusal)
    }

    /// Returns a ticket for `server` that is not due for renewal. Blocks if it needs the KDC.
    pub(crate) fn fresh(&self, server: &str) -> Result<Credential> {
        if let Some(ticket) = lock(&self.services).get_mut(server) {
            if !ticket.is_refused && ticket.credential.is_fresh() {
                return Ok(ticket.credential.clone());
            }
            ticket.has_new_refusal = false;
        }

        let kdc = self.kdc();
        let tgt = self.tgt(&kdc)?;
        let principal = self.server_principal(server, &tgt.client)?;
        let ticket = kdc.service_ticket(&tgt, &principal).or_else(|error| {
            let retry = || self.retry_with_cache(&kdc, &tgt, &principal);
            (!error.is_transient()).then(retry).flatten().ok_or(error)
        });
        let ticket = ticket.map_err(|error| {
            // The KDC may no longer accept the ticket-granting ticket, and a keytab gets a new one.
            if !error.is_transient() && self.keytab.is_some() {
                *lock(&self.tgt) = None;
            }
            error.context(format_args!("no ticket for {principal}"))
        })?;

        let mut services = lock(&self.services);
        services.retain(|_, ticket| ticket.credential.is_valid());
        let credential = ticket.clone();
        let stored = ServiceTicket { credential, is_refused: false, has_new_refusal: false };
        services.insert(server.into(), stored);
        Ok(ticket)
    }

    /// Requests a ticket with the cache's ticket-granting ticket, if `kinit` has replaced the one
    /// that the KDC refused. The new one is kept only if the KDC accepts it.
    fn retry_with_cache(
        &self,
        kdc: &Kdc<'_>,
        refused: &Credential,
        server: &Principal,
    ) -> Option<Credential> {
        let cached = self.read_cache().ok().filter(|it| it.key.bytes() != refused.key.bytes())?;
        let ticket = kdc.service_ticket(&cached, server).ok()?;
        self.report_login(Some(&cached.client), true);
        *lock(&self.tgt) = Some(cached);
        Some(ticket)
    }

    /// Returns a valid ticket-granting ticket. Blocks if it needs the KDC.
    pub(crate) fn log_in(&self) -> Result<Credential> {
        self.tgt(&self.kdc())
    }

    fn kdc(&self) -> Kdc<'_> {
        Kdc::new(&self.config, &self.transport)
    }

    fn tgt(&self, kdc: &Kdc<'_>) -> Result<Credential> {
        let stored = lock(&self.tgt).clone().filter(Credential::is_valid);
        if let Some(tgt) = stored.clone().filter(Credential::is_fresh) {
            return Ok(tgt);
        }

        let result = self.replace_tgt(kdc, stored.clone());

        // Falling back on the stored ticket is a failure too.
        let tgt = result.as_ref().ok();
        let old_key = stored.as_ref().map(|old| old.key.bytes());
        let is_new = tgt.is_some_and(|tgt| Some(tgt.key.bytes()) != old_key);
        self.report_login(tgt.map(|tgt| &tgt.client), is_new);
        result
    }

    /// Tells the observer of an attempt. Without a ticket, the principal is the configured one.
    fn report_login(&self, client: Option<&Principal>, has_succeeded: bool) {
        let client = client.or(self.client.as_ref());
        if let (Some(observer), Some(client)) = (&mut *lock(&self.observer), client) {
            observer(&client.to_string(), has_succeeded);
        }
    }

    /// Gets a ticket-granting ticket from the cache or the KDC, or else keeps the `stored` one.
    fn replace_tgt(&self, kdc: &Kdc<'_>, stored: Option<Credential>) -> Result<Credential> {
        let cached = self.read_cache();
        let best = stored.into_iter().chain(cached.clone()).max_by_key(|tgt| tgt.end);
        let tgt = match (best, &self.keytab) {
            (Some(tgt), _) if tgt.is_fresh() => tgt,
            (best, Some(keytab)) => match (kdc.log_in(keytab, self.canonicalizes), best) {
                (Ok(tgt), _) => tgt,
                (Err(error), Some(old)) if !error.is_transient() => old,
                (Err(error), _) => {
                    return Err(error.context(format_args!("login as {} failed", keytab.principal)));
                }
            },
            (Some(tgt), None) if tgt.renew_until > tgt.end => kdc.renew(&tgt).unwrap_or(tgt),
            (Some(tgt), None) => tgt,
            (None, None) => cached?,
        };

        *lock(&self.tgt) = Some(tgt.clone());
        Ok(tgt)
    }

    /// Reads the cache again, because `kinit` may have replaced it.
    fn read_cache(&self) -> Result<Credential> {
        let path = self.cache.as_ref().ok_or_else(|| {
            Error::new("a Krb5LoginModule needs useKeyTab=true or useTicketCache=true")
        })?;
        let tgt = ticket_cache::read(path)?;
        if let Some(client) = self.client.as_ref().filter(|client| !client.matches(&tgt.client)) {
            bail!("{} has tickets of {}, not of {client}", path.display(), tgt.client);
        }
        if !tgt.is_valid() {
            bail!("the tickets in {} have expired; run kinit", path.display());
        }
        Ok(tgt)
    }

    /// Completes `service/host` with a realm.
    fn server_principal(&self, server: &str, client: &Principal) -> Result<Principal> {
        let host = server.split_once('/').map(|(_, host)| host);
        let realm = (self.server_realm.as_deref())
            .or_else(|| self.config.realm_of_host(host?))
            .or_else(|| self.config.default_realm());
        Principal::parse(server, realm.or(Some(&client.realm)))
    }
}
