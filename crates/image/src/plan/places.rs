//! Where the replaced images keep their files.

use super::context::Context;
use crate::is_within;

pub(super) const OFFICIAL_DATA: &str = "/data";
pub(super) const OFFICIAL_LOG: &str = "/datalog";
pub(super) const BITNAMI_VOLUME: &str = "/bitnami/zookeeper";
pub(super) const BITNAMI_DATA: &str = "/bitnami/zookeeper/data";
pub(super) const BITNAMI_CONF: &str = "/opt/bitnami/zookeeper/conf";
pub(super) const CONFLUENT_VOLUME: &str = "/var/lib/zookeeper";
pub(super) const CONFLUENT_DATA: &str = "/var/lib/zookeeper/data";
pub(super) const CONFLUENT_LOG: &str = "/var/lib/zookeeper/log";

impl Context<'_> {
    /// The data directories that every release searches: those of the official image and of
    /// Bitnami's, and then each with its volume at the other's path.
    pub(super) fn primary_dirs(&self) -> Vec<String> {
        [OFFICIAL_DATA, BITNAMI_DATA, "/data/data", BITNAMI_VOLUME].map(|it| self.path(it)).into()
    }

    /// The data directories that 0.1.0 did not search. It may have served newer data beside them.
    pub(super) fn secondary_dirs(&self) -> Vec<String> {
        let confluent = [CONFLUENT_DATA, CONFLUENT_VOLUME].map(|it| self.path(it));
        [confluent.into(), self.wurstmeister_dirs("data")].concat()
    }

    /// Returns `/opt/zookeeper-VERSION/NAME` for each version that is present.
    pub(super) fn wurstmeister_dirs(&self, name: &str) -> Vec<String> {
        let homes = self.host.list(&self.path("/opt")).unwrap_or_default();
        let homes = homes.iter().filter(|home| home.starts_with("zookeeper-"));
        homes.map(|home| self.path(&format!("/opt/{home}/{name}"))).collect()
    }

    pub(super) fn official_conf(&self) -> String {
        self.variables.get("ZOOCFGDIR").map_or_else(|| self.path("/conf"), String::from)
    }

    /// The directory for the log of `zkServer.sh start`.
    pub(super) fn script_log_dir(&self) -> String {
        self.variables.take("ZOO_LOG_DIR").map_or_else(|| self.path("/logs"), String::from)
    }

    /// The mount points below the root.
    pub(super) fn volumes(&self) -> Vec<String> {
        let root = self.path("/");
        let mut mounts = self.host.mount_points();
        mounts.retain(|mount| is_within(mount, &root) && !is_within(&root, mount));
        mounts
    }

    pub(super) fn is_on_volume(&self, dir: &str) -> bool {
        self.volumes().iter().any(|volume| is_within(dir, volume))
    }

    /// True if one of the directories above is on a volume, or has data.
    pub(super) fn is_provided(&self, dir: &str) -> bool {
        self.is_on_volume(&self.path(dir)) || self.host.has_data(&self.path(dir))
    }
}
