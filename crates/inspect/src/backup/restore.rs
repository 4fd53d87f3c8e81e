//! Reads an archive into a tree, and makes that tree the start of a new history.
//!
//! The result is one snapshot at the start of a far later epoch, without a log (C-113). No zxid of
//! the old history is in it, so every leader sends a returning old member a snapshot, and that
//! member is not ahead of the leader.

use std::io::{BufReader, Read};
use std::path::Path;

use super::archive::{
    ArchiveReader, DATA_PREFIX, Input, Installation, Manifest, Members, damaged, decompress,
    show_time,
};
use crate::{Observer, Result, Silent};
use base::{Epoch, Zxid};
use formats::escape::escape_field;
use storage::{DirectoryOptions, FileName, Rebuild, RestorePoint, SnapshotOptions};
use tree::Tree;

use super::target::Target;

/// How far the new epoch is above the archive's, since elections may have followed the backup.
const EPOCH_GAP: u32 = base::Epoch::RESTORE_GAP;

type MembersCheck = dyn Fn(&Members) -> Result<()>;

/// The description of a restore.
pub struct Restore {
    /// The directories to fill; `None` only verifies the archive.
    pub dirs: Option<DirectoryOptions>,
    /// The members in the configuration of those directories, if that is named.
    pub members: Option<Members>,
    /// Checks the members that the archive names, before anything is written.
    pub check_source: Box<MembersCheck>,
    /// Where to stop.
    pub point: RestorePoint,
    /// The new epoch, if not the default.
    pub epoch: Option<u32>,
    /// The format of the new snapshot.
    pub snapshot: SnapshotOptions,
}

/// Restores the archive in `input`, and returns a description of the restored tree.
///
/// # Errors
/// Returns an error if the archive is damaged or does not cover the restore point, or if a
/// directory is not empty or fails. Nothing has changed then.
pub fn restore(restore: &Restore, input: Input, observer: &dyn Observer) -> Result<String> {
    let Some(dirs) = &restore.dirs else {
        return load(restore, input, observer).map(|(.., summary)| summary);
    };

    Target::with(dirs, |target| {
        let (mut tree, ensemble, summary) = load(restore, input, observer)?;
        target.write(&mut tree, ensemble.as_deref(), restore.snapshot).map(|()| summary)
    })
}

/// Reads the whole archive. Returns the restored tree, its ensemble's identity and its description.
fn load(
    restore: &Restore,
    input: Input,
    observer: &dyn Observer,
) -> Result<(Tree, Option<String>, String)> {
    let (input, bytes) = decompress(input)?;
    let (reader, manifest) =
        ArchiveReader::open(BufReader::new(input), observer.begin("reading", bytes))?;
    check_coverage(&manifest, restore.point)?;
    let epoch = choose_epoch(manifest.epoch, restore.epoch)?;

    let created = show_time(manifest.created_ms);
    let coverage = manifest.coverage();
    observer.notice(&format!("reading the backup of {created}: {coverage}"));
    let mut rebuild = rebuild(reader, &manifest, restore.point)?;
    let members = find_members(&manifest, &rebuild.tree);
    report_source(restore, &manifest, members.clone(), observer);
    members.iter().try_for_each(&restore.check_source)?;

    let zxid = rebuild.tree.last_zxid();
    if let (RestorePoint::Time(ms), Some(last)) = (restore.point, manifest.last_time_ms)
        && last < ms
    {
        observer.notice(&format!("note: the archive's last transaction is of {}", show_time(last)));
    }
    manifest.caveats(zxid).iter().for_each(|caveat| observer.notice(caveat));
    if !rebuild.matches_digest && manifest.first_zxid.0 <= zxid {
        observer
            .notice("warning: digest mismatch; the backed-up server's tree may have been wrong");
    }
    for path in rebuild.lost_acls() {
        let path = escape_field(path);
        observer
            .notice(&format!("warning: the ACL of {path} is lost; only the super user has access"));
    }

    let tree = &mut rebuild.tree;
    let start = epoch.start_zxid();
    let sessions = tree.sessions().count();
    let nodes = tree.node_count();
    tree.restart_without_sessions(start);
    // A standalone server would keep this list, and send its clients to the backed-up ensemble.
    tree.set_config_node("", Zxid::ZERO, 0);
    let summary = format!(
        "zxid {zxid} in epoch {epoch}: {} znodes, digest {:#x}; dropped {sessions} sessions and \
         {} ephemeral znodes",
        tree.node_count() - 1,
        tree.digest(),
        nodes - tree.node_count(),
    );

    // With the old id, members that were not restored still belong. Other members are a new ensemble.
    let is_other = restore.members.as_ref().zip(manifest.members.as_ref());
    let is_other = is_other.is_some_and(|(target, source)| !target.overlaps(source));
    Ok((rebuild.tree, manifest.ensemble.filter(|_| !is_other), summary))
}

/// For fuzzing: takes the input as a manifest and as an uncompressed archive, and restores it in
/// memory. Returns true if it is an intact archive.
#[must_use]
pub fn fuzz(bytes: &[u8]) -> bool {
    if let Ok(manifest) = Manifest::parse(bytes) {
        let _ = (manifest.coverage(), manifest.caveats(Zxid::ZERO), manifest.end_time_ms());
    }

    let restore = |point| -> Result<()> {
        let (reader, manifest) = ArchiveReader::open(bytes, Silent.begin("reading", None))?;
        check_coverage(&manifest, point)?;
        let start = choose_epoch(manifest.epoch, None)?.start_zxid();
        rebuild(reader, &manifest, point)?.tree.restart_without_sessions(start);
        Ok(())
    };

    let _ = restore(RestorePoint::Zxid(Zxid(2)));
    restore(RestorePoint::End).is_ok()
}

/// The members of the archive's ensemble, if they are known.
fn find_members(manifest: &Manifest, tree: &Tree) -> Option<Members> {
    let config = tree.node("/zookeeper/config").and_then(|node| node.data());
    let listed = Members::parse(&String::from_utf8_lossy(config.unwrap_or_default()));
    manifest.members.clone().or(Some(listed).filter(|it| !it.is_standalone()))
}

/// Reports where the archive comes from. A restore on other machines is legitimate, so a mismatch
/// only warns (C-142).
fn report_source(
    restore: &Restore,
    manifest: &Manifest,
    members: Option<Members>,
    observer: &dyn Observer,
) {
    let host = manifest.host.clone();
    let place = manifest.source.clone();
    let source = Installation { host, place, members };
    observer.notice(&format!("source: {source}"));

    let Some(dirs) = &restore.dirs else { return };
    let target = Installation::local(&dirs.data_dir, restore.members.clone());
    let differences = source.differences(&target);
    if !differences.is_empty() {
        observer.notice(&format!(
            "warning: mismatch; the archive may be of another installation: {}",
            differences.join("; ")
        ));
    }
}

fn not_covered(manifest: &Manifest, point: RestorePoint) -> String {
    let wanted = match point {
        RestorePoint::Zxid(zxid) => format!("zxid {zxid}"),
        RestorePoint::Time(ms) => show_time(ms),
        RestorePoint::End => "its own end".to_owned(),
    };
    format!("the archive does not cover {wanted}; it has {}", manifest.coverage())
}

/// The earliest time is checked once the snapshot is loaded.
fn check_coverage(manifest: &Manifest, point: RestorePoint) -> Result<()> {
    let is_covered = match point {
        RestorePoint::End => true,
        RestorePoint::Zxid(zxid) => (manifest.first_zxid.0..=manifest.last_zxid.0).contains(&zxid),
        RestorePoint::Time(ms) => ms <= manifest.end_time_ms(),
    };
    if is_covered { Ok(()) } else { Err(not_covered(manifest, point)) }
}

fn choose_epoch(archived: u32, wanted: Option<u32>) -> Result<Epoch> {
    let epoch = wanted.unwrap_or(archived.saturating_add(EPOCH_GAP));
    if epoch <= archived || epoch >= Epoch::MAX.0 {
        return Err(format!(
            "epoch {epoch} is out of range; --epoch must be above the archive's epoch {archived} \
             and below {}",
            Epoch::MAX
        ));
    }
    Ok(Epoch(epoch))
}

fn rebuild(
    reader: ArchiveReader<impl Read + Send>,
    manifest: &Manifest,
    point: RestorePoint,
) -> Result<Rebuild> {
    let mut rebuild: Option<Rebuild> = None;
    reader.read_files(|name, input| {
        match (name.strip_prefix(DATA_PREFIX).and_then(FileName::parse), &mut rebuild) {
            (Some(FileName::Snapshot(zxid, compression)), None) => {
                let name = Path::new(name);
                let loaded = Rebuild::from_snapshot(input, name, (zxid, compression), point);
                rebuild = Some(loaded.map_err(damaged)?);
                Ok(())
            }
            (Some(FileName::Log(_)), Some(rebuild)) => {
                rebuild.replay(input).map_err(|error| damaged(format_args!("{name}: {error}")))
            }
            _ => Err(damaged(format_args!("unexpected file {name}"))),
        }
    })?;

    let rebuild = rebuild.ok_or_else(|| damaged("it has no snapshot"))?;
    if rebuild.last_read() != manifest.last_zxid.0 {
        return Err(damaged(format_args!("its log ends at {}", rebuild.last_read())));
    }

    let reached = rebuild.tree.last_zxid();
    let is_exact = reached >= rebuild.exact_from.max(manifest.first_zxid.0);
    let first_ms = manifest.first_time_ms.into_iter().chain(rebuild.changed_ms).min();
    match point {
        RestorePoint::Time(ms) if first_ms.is_none_or(|first| ms < first) => {
            Err(not_covered(manifest, point))
        }
        RestorePoint::Zxid(zxid) if zxid != reached => {
            Err(format!("the archive has no transaction {zxid}; its epoch ends at {reached}"))
        }
        RestorePoint::Zxid(_) | RestorePoint::Time(_) if !is_exact => Err(format!(
            "{}, but its fuzzy snapshot is exact only from {}",
            not_covered(manifest, point),
            rebuild.exact_from
        )),
        _ => Ok(rebuild),
    }
}
