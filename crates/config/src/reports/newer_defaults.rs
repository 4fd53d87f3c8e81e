//! Where ZooKeeper 3.10 has another default than this server, which keeps that of 3.9 (C-234).

use tls::NamePolicy;

use crate::ServerConfig;
use crate::key::Key;
use crate::settings::Settings;
use crate::topics::limits::{MULTI_READ_BYTES, MULTI_READ_OPS};
use crate::topics::{admin, znodes::NEVER_USED_INTERVAL};

/// Returns each difference that applies, with the setting that gives 3.10's behavior.
pub(crate) fn newer_defaults(settings: &Settings, config: &ServerConfig) -> Vec<String> {
    let is_unset = |key: &Key| settings.find(key).is_none();
    let quorum = config.tls.quorum.as_ref().map(|it| &it.settings);
    let client = config.tls.client.as_ref().map(|it| &it.settings);
    let has_ocsp_alone = |it: &tls::Settings| it.ocsp && !it.crl;

    let differences = [
        (
            config.http.admin.is_some() && settings.enabled(&admin::ENABLE).is_none(),
            "the admin port opens; for 3.10's behavior, set admin.enableServer=false",
        ),
        (
            quorum.is_some_and(|it| it.server_names != NamePolicy::Ignore)
                && settings.property("zookeeper.ssl.quorum.allowReverseDnsLookup").is_none(),
            "a member's certificate may name just the PTR name of its address; for 3.10's \
             behavior, set ssl.quorum.allowReverseDnsLookup=false",
        ),
        (
            quorum.is_some_and(|it| it.client_names == NamePolicy::Warn),
            "a member may connect from an address that its certificate does not name; for \
             3.10's behavior, set ssl.quorum.hostnameVerification=true",
        ),
        (
            quorum.is_some_and(has_ocsp_alone),
            "members are checked by OCSP without ssl.quorum.crl; for 3.10's behavior, set \
             ssl.quorum.ocsp=false",
        ),
        (
            client.is_some_and(has_ocsp_alone),
            "clients are checked by OCSP without ssl.crl; for 3.10's behavior, set ssl.ocsp=false",
        ),
        (
            is_unset(&NEVER_USED_INTERVAL),
            "a container that never had a child stays; for 3.10's behavior, put \
             -Dznode.container.maxNeverUsedIntervalMs=300000 into SERVER_JVMFLAGS",
        ),
        (
            is_unset(&MULTI_READ_OPS),
            "a multiRead may have over 1,000 operations; for 3.10's behavior, set \
             multiRead.maxOps=1000",
        ),
        (
            is_unset(&MULTI_READ_BYTES),
            "a multiRead of over 64 MiB gets MarshallingError; for 3.10's BadArguments, set \
             multiRead.maxResponseBytes=67108864",
        ),
        (
            config.http.prometheus.is_some(),
            "Prometheus counters lack the suffix _total; for 3.10's names, use the relabeling \
             rule in docs/operations/monitoring.md",
        ),
    ];
    differences.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.into()).collect()
}

#[cfg(test)]
mod tests {
    use crate::fixtures;

    /// C-234
    #[test]
    fn the_advised_setting_ends_each_difference() {
        let mut text = "dataDir=/data\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n\
            server.1=a:1:2\nserver.2=b:1:2\nadmin.serverPort=9\nsslQuorum=true\n\
            ssl.quorum.keyStore.location=/k\nssl.quorum.trustStore.location=/t\n\
            ssl.quorum.ocsp=true\nsecureClientPort=2281\nssl.keyStore.location=/k\n\
            ssl.clientAuth=none\nssl.ocsp=true\n"
            .to_owned();
        let mut flags = String::new();
        let read =
            |text: &str, flags: &str| fixtures::config(1, text, flags).unwrap().newer_defaults;
        let mut left = read(&text, &flags);
        assert_eq!(left.len(), 8, "{left:?}");

        while let Some(difference) = left.pop() {
            let setting = difference.split(' ').find(|word| word.contains('=')).unwrap();
            match setting.starts_with("-D") {
                true => flags += setting,
                false => text += &format!("{setting}\n"),
            }

            assert_eq!(read(&text, &flags), left, "{setting}");
        }
    }
}
