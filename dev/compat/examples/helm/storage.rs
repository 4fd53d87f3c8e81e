//! Volumes: claims, config maps, secrets and empty directories.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use compat::container::Mount;
use tempfile::TempDir;
use yaml_rust2::Yaml;

use compat::container::chart::{items, text};

/// The `fsGroup` of the chart's default values.
const FS_GROUP: u32 = 1000;

pub(crate) struct Storage(TempDir);

impl Storage {
    pub(crate) fn new() -> Result<Storage> {
        let root = TempDir::new()?;
        set_mode(root.path(), 0o755)?;
        Ok(Storage(root))
    }

    pub(crate) fn path(&self, kind: &str, name: &str) -> PathBuf {
        self.0.path().join(format!("{kind}.{name}"))
    }

    /// Returns a directory that belongs to root and the pods' group. Creates it if it is missing.
    pub(crate) fn writable(&self, kind: &str, name: &str) -> Result<PathBuf> {
        let path = self.path(kind, name);
        fs::create_dir_all(&path)?;
        chown(&path, None, Some(FS_GROUP))?;
        set_mode(&path, 0o2775)?;
        Ok(path)
    }

    /// Stores a config map or a secret as the kubelet does: all files change with one link.
    pub(crate) fn project(&self, kind: &str, name: &str, files: &[(&str, Vec<u8>)]) -> Result<()> {
        let path = self.path(kind, name);
        fs::create_dir_all(&path)?;
        let version = format!("..{}", fs::read_dir(&path)?.count());
        fs::create_dir(path.join(&version))?;
        for (key, content) in files {
            let file = path.join(&version).join(key);
            fs::write(&file, content)?;
            set_mode(&file, if kind == "configMap" { 0o555 } else { 0o444 })?;
        }
        symlink(version, path.join("..next"))?;
        fs::rename(path.join("..next"), path.join("..data"))?;
        for (key, _) in files.iter().filter(|(key, _)| !path.join(key).exists()) {
            symlink(format!("..data/{key}"), path.join(key))?;
        }
        Ok(())
    }

    /// Returns the mounts of a pod's container. `uid` names this instance of the pod.
    pub(crate) fn mounts(&self, spec: &Yaml, name: &str, uid: usize) -> Result<Vec<Mount>> {
        ensure!(spec["securityContext"]["fsGroup"].as_i64() == Some(FS_GROUP.into()));
        let mount = |mount: &Yaml| {
            let (volume, target) = (text(&mount["name"]), text(&mount["mountPath"]));
            let found = items(&spec["volumes"]).iter().find(|it| text(&it["name"]) == volume);
            let source = match found {
                Some(found) => self.source(found, uid)?,
                // It is one of the stateful set's claim templates.
                None => self.writable("claim", &format!("{volume}-{name}"))?,
            };
            Ok(match mount["readOnly"].as_bool() {
                Some(true) => Mount::bind_read_only(source, target),
                _ => Mount::bind(source, target),
            })
        };
        items(&spec["containers"][0]["volumeMounts"]).iter().map(mount).collect()
    }

    fn source(&self, volume: &Yaml, uid: usize) -> Result<PathBuf> {
        let empty = || self.writable("empty", &format!("{uid}-{}", text(&volume["name"])));
        if !volume["emptyDir"].is_badvalue() {
            return empty();
        }
        let kinds = [
            ("persistentVolumeClaim", "claimName", "claim"),
            ("configMap", "name", "configMap"),
            ("secret", "secretName", "secret"),
        ];
        let found = kinds.into_iter().find(|(field, ..)| !volume[*field].is_badvalue());
        let (field, key, kind) = found.context("unknown kind of volume")?;
        let path = self.path(kind, text(&volume[field][key]));
        if !path.exists() && volume[field]["optional"].as_bool() == Some(true) {
            return empty();
        }
        ensure!(path.exists(), "{} does not exist", path.display());
        Ok(path)
    }
}

fn set_mode(path: &Path, mode: u32) -> Result<()> {
    Ok(fs::set_permissions(path, Permissions::from_mode(mode))?)
}
