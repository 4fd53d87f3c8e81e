//! The ACLs of a subtree as records, and the file that has a JSON array of them.

use std::collections::HashMap;
use std::io::Read;
use std::sync::Arc;

use command::{CommandError, CommandResult};
use inspect::backup::archive::parse_zxid;
use rookeeper_client::{Client, ReadError, Zxid, validate_path};
use serde::{Deserialize, Serialize};

use super::{SharedAcl, or_open, parse_entry_strictly};
use crate::PathContext;
use crate::permissions::is_masked;
use crate::subtree::array_file::{self, locate};
use crate::subtree::{Descent, Detail, Entry, Found, PathSample, Rules, Walk};

/// The ACL of one znode.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AclRecord {
    /// The path.
    pub path: String,
    /// The entries as they are typed, or `None` if the znode was unreadable. The key is required.
    #[serde(deserialize_with = "Option::deserialize")]
    pub acl: Option<Vec<String>>,
    /// Tells the znode from a later one at its path. Without it, the record applies to any.
    #[serde(rename = "cZxid")]
    czxid: Option<String>,
}

/// Reads the ACL of a znode, or those of a subtree, in the order of their paths.
pub struct AclReader {
    walk: Walk,
    /// The znodes so far whose digest hashes the server has masked.
    pub masked: PathSample,
}

impl AclReader {
    /// Fails if the root does not exist.
    pub async fn open(client: &Client, root: &str, is_recursive: bool) -> CommandResult<AclReader> {
        let walk = walk_acls(client, root, is_recursive, false).await?;
        Ok(AclReader { walk, masked: PathSample::default() })
    }

    /// Returns the next record, or `None` at the end.
    pub async fn next(&mut self) -> CommandResult<Option<AclRecord>> {
        let Some(Entry { path, found }) = self.walk.next().await? else { return Ok(None) };
        let Found::Znode(znode) = found else {
            return Ok(Some(AclRecord { path, acl: None, czxid: None }));
        };

        let acl = or_open(znode.acl);
        if acl.iter().any(is_masked) {
            self.masked.record(&path);
        }
        let acl = Some(acl.iter().map(inspect::acl::text).collect());
        Ok(Some(AclRecord { path, acl, czxid: Some(znode.stat.czxid.to_string()) }))
    }

    /// Fails if a znode was unreadable.
    pub fn check_readable(&self) -> CommandResult {
        self.walk.unreadable.check_readable()
    }
}

/// Starts a walk that sees every change that was committed before. Fails unless the ACL of the
/// root can be read.
pub(super) async fn walk_acls(
    client: &Client,
    root: &str,
    is_recursive: bool,
    skips_reserved: bool,
) -> CommandResult<Walk> {
    catch_up(client).await?;
    for read in client.metadata_each([root]).await {
        read.for_path(root)?;
    }

    let descent = if is_recursive { Descent::Read } else { Descent::Skip };
    let rules = Rules {
        descend: Box::new(move |_, _| descent),
        skips_reserved,
        ..Rules::new(Detail::Metadata)
    };
    Ok(Walk::start(client, &[root], rules))
}

/// Waits until the server has all committed changes. A server before 3.7 closes the connection
/// after a `whoAmI`, so one loss is expected.
pub(super) async fn catch_up(client: &Client) -> CommandResult {
    if client.sync("/").await.is_ok() {
        return Ok(());
    }
    client.sync("/").await.for_path("/")
}

/// A record of a file, checked and parsed.
pub(super) struct SavedAcl {
    pub(super) path: String,
    pub(super) acl: SharedAcl,
    pub(super) czxid: Option<Zxid>,
}

/// The content of a file that `acl get --json` has written.
#[derive(Default)]
pub struct AclFile {
    /// In the order of their paths.
    pub(super) acls: Vec<SavedAcl>,
    /// The znodes whose ACL was unreadable or masked. Setting a masked one would lock its user out.
    pub(super) unsaved: PathSample,
}

impl AclFile {
    /// Parses and validates a whole file.
    pub fn parse(input: impl Read) -> Result<AclFile, String> {
        let mut file = AclFile::default();
        let mut known = HashMap::new();
        array_file::parse(input, "rookeeper acl get --json", |index, record: AclRecord| {
            file.add(&record, &mut known).map_err(|reason| locate(index, &record.path, &reason))
        })?;

        file.acls.sort_unstable_by(|a, b| a.path.cmp(&b.path));
        if let Some(pair) = file.acls.windows(2).find(|pair| pair[0].path == pair[1].path) {
            return Err(format!("the path {:?} appears twice", pair[0].path));
        }
        if file.acls.is_empty() && file.unsaved.is_empty() {
            return Err("the file lists no znode".to_owned());
        }
        Ok(file)
    }

    /// `known` lets the znodes with equal ACLs share one.
    fn add(
        &mut self,
        record: &AclRecord,
        known: &mut HashMap<Vec<String>, SharedAcl>,
    ) -> Result<(), String> {
        validate_path(&record.path).map_err(|error| error.to_string())?;
        let czxid = record.czxid.as_deref().map(parse_zxid).transpose()?;

        let acl = match &record.acl {
            None => None,
            Some(texts) if texts.is_empty() => return Err("the ACL has no entry".to_owned()),
            Some(texts) => {
                if !known.contains_key(texts) {
                    let entries = texts.iter().map(|text| parse_entry_strictly(text));
                    known.insert(texts.clone(), Arc::new(entries.collect::<Result<_, _>>()?));
                }
                known.get(texts).filter(|acl| !acl.iter().any(is_masked)).cloned()
            }
        };

        match acl {
            Some(acl) => self.acls.push(SavedAcl { path: record.path.clone(), acl, czxid }),
            None => self.unsaved.record(&record.path),
        }
        Ok(())
    }
}

/// The error for a root that another client has deleted while the command ran.
pub(super) fn deleted_root(root: &str) -> CommandError {
    crate::error::read_error(&ReadError::NoNode, root)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_records_are_refused_with_their_cause() {
        let valid = r#"{"path":"/a","acl":["world:anyone:r"]}"#;
        for (records, cause) in [
            ("", "lists no znode"),
            (&format!("{valid},{valid}"), "appears twice"),
            (r#"{"path":"/a"}"#, "missing field `acl`"),
            (r#"{"path":"/a","acl":[]}"#, "no entry"),
            (r#"{"path":"a","acl":null}"#, "must start with /"),
            (r#"{"path":"/a","acl":["world:anyone:rx"]}"#, "entry 1, path \"/a\": the ACL entry"),
            (r#"{"path":"/a","acl":null,"cZxid":"new"}"#, "expected a zxid"),
            (r#"{"path":"/a","acl":null,"czxid":"0x2"}"#, "unknown field `czxid`"),
            (r#"{"path":"/a","text":"an export"}"#, "unknown field `text`"),
        ] {
            let error = AclFile::parse(format!("[{records}]").as_bytes()).err().unwrap();
            assert!(error.contains(cause), "{records}: {error}");
        }
    }

    #[test]
    fn a_file_may_be_saved_on_windows() {
        let text = "\u{feff}[\r\n{\"path\":\"/配置\",\"acl\":[\"x509:CN=a,O=b:r\"],\"cZxid\":\"0x1f\"}\r\n]\r\n";
        let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));

        for bytes in [text.as_bytes(), &wide] {
            let [saved] = &AclFile::parse(bytes).unwrap().acls[..] else { panic!("one record") };
            assert_eq!((&*saved.path, saved.czxid), ("/配置", Some(Zxid(31))));
            assert_eq!(saved.acl[0].id.name(), "CN=a,O=b");
        }
    }
}
