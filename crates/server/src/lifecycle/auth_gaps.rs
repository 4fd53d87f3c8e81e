//! ACLs in the tree that no client can satisfy with this configuration.

use formats::finding::{Finding, Kind};
use tree::Tree;

use super::settings::schemes;
use crate::config::ServerConfig;

/// A finding for each scheme that an ACL uses, and that has no provider.
pub(crate) fn find(config: &ServerConfig, tree: &Tree) -> Vec<Finding> {
    let supported = schemes(config);
    let mut used = tree.acl_schemes();
    used.retain(|scheme| !config.access.skip_acl && !supported.can_match(scheme));
    let describe = |scheme| {
        let problem = format!(
            "unsupported ACL scheme {scheme:?} in the tree: it has no provider, so its clients get \
             NoAuth"
        );
        Finding::new(
            Kind::AclScheme,
            problem,
            "register one with authProvider.*, or change those ACLs",
        )
    };
    used.into_iter().map(describe).collect()
}
