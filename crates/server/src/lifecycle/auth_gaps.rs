//! Authentication that an installation relies on, and that this server cannot provide.

use tree::Tree;

use crate::config::ServerConfig;
use crate::lifecycle::settings::schemes;

/// A message for each unsupported provider, and for each ACL scheme that no client can satisfy.
pub(crate) fn find(config: &ServerConfig, tree: &Tree) -> Vec<String> {
    let providers = config.access.unsupported_providers.iter().map(|class| {
        format!(
            "unsupported auth provider {class:?}: clients cannot authenticate with it; keep Apache \
             ZooKeeper for them, or remove it from authProvider.*"
        )
    });
    let supported = schemes(config);
    let mut used = tree.acl_schemes();
    used.retain(|scheme| !config.access.skip_acl && !supported.can_match(scheme));
    let acls = used.into_iter().map(|scheme| {
        format!(
            "unsupported ACL scheme {scheme:?} in the tree: no client can authenticate with it, so \
             its clients get NoAuth; keep Apache ZooKeeper for them, or change those ACLs"
        )
    });
    providers.chain(acls).collect()
}
