//! Claims, and the files of their volumes.

use anyhow::Result;
use harness::container::node;
use serde_json::json;

use crate::namespace::Namespace;
use crate::pods::pod;
use crate::release::NAME;

pub(crate) fn data_claim(ordinal: usize) -> String {
    format!("data-{NAME}-{ordinal}")
}

impl Namespace {
    /// Creates a claim with a volume of its own, so that it can be filled before a pod uses it.
    pub(crate) fn create_claim(&self, claim: &str) -> Result<()> {
        let volume = format!("{}-{claim}", self.name);
        let path = format!("/opt/node/volumes/{volume}");
        node::run_script(&format!("mkdir {path}"))?;
        let any_node = json!([{"key": "kubernetes.io/hostname", "operator": "Exists"}]);
        self.apply(&json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume},
            "spec": {
                "capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"],
                "claimRef": {"namespace": self.name, "name": claim}, "local": {"path": path},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": any_node}]}},
            },
        }))?;
        self.apply(&json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": claim},
            "spec": {
                "resources": {"requests": {"storage": "8Gi"}}, "accessModes": ["ReadWriteOnce"],
                "storageClassName": "", "volumeName": volume,
            },
        }))
    }

    /// Returns the node's directory for a claim.
    pub(crate) fn volume(&self, claim: &str) -> Result<String> {
        self.get(&format!("pvc/{claim}"), "/opt/node/volumes/{.spec.volumeName}")
    }

    /// Runs a script on the node, in the directory of a claim.
    pub(crate) fn on_volume(&self, claim: &str, script: &str) -> Result<String> {
        node::run_script(&format!("cd {}; {script}", self.volume(claim)?))
    }

    /// Deletes a claim, which no pod may use.
    pub(crate) fn delete_claim(&self, claim: &str) -> Result<()> {
        self.kubectl(&["delete", "pvc", claim]).map(drop)
    }

    /// Deletes the claim of a pod and then the pod, which returns with an empty volume.
    pub(crate) fn replace_volume(&self, ordinal: usize) -> Result<()> {
        self.kubectl(&["delete", "pvc", &data_claim(ordinal), "--wait=false"])?;
        self.kubectl(&["delete", &pod(ordinal)]).map(drop)
    }
}
