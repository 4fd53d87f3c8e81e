//! Finds this server among the members, by its `myid`.

use std::iter;
use std::sync::Arc;

use base::ServerId;
use node::zab::Membership;
use storage::DirectoryOptions;

use super::dynamic::{ConfigFiles, read_committed, read_pending};
use super::{Member, is_ensemble, members, myid::read_myid, quorum_config};
use crate::settings::Settings;
use crate::topics::connections::CLIENT_PORT;
use crate::topics::membership::{DYNAMIC_FILE, MULTI_ADDRESS, PEER_TYPE};
use crate::{ConfigError, Dirs, Ensemble, HostEnv, MemberRecord, Notice, QuorumSasl};

const MYID: &str =
    "write N, the number of this server's line server.N, into the file myid in dataDir";
const WILDCARD: &str = "with reconfigEnabled, one server's lines become those of all, and the \
    others cannot connect to this address; write this server's name, and set \
    quorumListenOnAllIPs=true";

/// What is known of a server that its dynamic file does not list. It may run, and wait to be added.
#[derive(Debug)]
pub struct Unlisted {
    /// Its directories.
    pub dirs: DirectoryOptions,
    /// The lines of the members.
    pub members: String,
    /// `clientPort`, if it is set. The port in the server's own line is no longer stored.
    pub client_port: Option<u16>,
}

/// Returns this server's line in `zoo.cfg` or its dynamic file, and the ensemble if there is one.
pub fn read_server_lines(
    settings: &Settings,
    dirs: &Dirs,
    env: &impl HostEnv,
) -> Result<(Option<Member>, Option<Ensemble>), ConfigError> {
    QuorumSasl::check_switches(settings)?;

    // ZooKeeper reads only the system property here.
    let multi_address = settings.enabled(&MULTI_ADDRESS).is_some();
    let lines = read_committed(settings, env)?;
    let listed = members(&lines.entries, multi_address)?;

    let my_id = read_myid(&dirs.data_dir, env, settings)?;
    let find_mine = |all: &[Member]| all.iter().find(|it| Some(it.id) == my_id).cloned();
    let mut mine = find_mine(&listed);

    let mut ensemble = None;
    if is_ensemble(&listed, settings)? {
        let my_id = my_id.ok_or_else(|| settings.missing("myid", MYID))?;
        let committed = Arc::new(quorum_config(&listed, &lines)?);
        let mut files = ConfigFiles::locate(settings, &committed, env);

        if let Some(files) = &mut files
            && let Some(next) = read_pending(files, lines.version, env)?
        {
            let listed = members(&next.entries, multi_address)?;
            // The pending change may need this server's vote, so a joiner starts too (C-097).
            mine = mine.or_else(|| find_mine(&listed));
            files.stored.pending = Some(quorum_config(&listed, &next)?.into());
        }

        let Some(own) = &mine else {
            let members = committed.to_text();
            let client_port = settings.get(&CLIENT_PORT).and_then(|(port, _)| port.try_into().ok());
            let running = Unlisted { dirs: dirs.options(), members, client_port };
            return Err(unlisted_error(settings, my_id, files.as_ref(), running));
        };
        if files.is_some() && own.has_wildcard_host() {
            settings.add_notice(own.setting.warning(WILDCARD));
        }

        let membership = match &mut files {
            Some(files) => choose_membership(settings, files, dirs, env)?,
            None => Membership { committed, pending: None },
        };

        // A server that was removed keeps the line of zoo.cfg, and can so be added again.
        let mut configs = iter::once(&membership.committed).chain(&membership.pending);
        let address = configs.find_map(|config| config.addresses.get(&ServerId(my_id)));
        let address = address.unwrap_or(&own.address).clone();
        ensemble = Some(Ensemble::read(settings, my_id, address, membership, files)?);
    } else if let Some(member) = listed.first() {
        let text = "a single server line is not an ensemble; this server runs standalone";
        settings.add_notice(member.setting.warning(text));
    }

    if let Some((setting, member)) = settings.get(&PEER_TYPE).zip(mine.as_ref())
        && setting.value.eq_ignore_ascii_case("observer") == member.votes
    {
        settings.add_notice(
            setting.warning(format!("the line server.{} differs and takes precedence", member.id)),
        );
    }

    Ok((mine, ensemble))
}

/// The members in the files beside `zoo.cfg`, unless the member's record supersedes those.
fn choose_membership(
    settings: &Settings,
    files: &mut ConfigFiles,
    dirs: &Dirs,
    env: &impl HostEnv,
) -> Result<Membership, ConfigError> {
    let stored = &files.stored;
    let Some(record) = MemberRecord::read(&dirs.data_dir, env)? else { return Ok(stored.clone()) };

    if !record.is_edited_in(&stored.committed) {
        files.known.clone_from(&record.known);
    }
    if !record.supersedes(&stored.committed) {
        return Ok(stored.clone());
    }

    settings.add_notice(Notice::note(format!(
        "the members come from {}, because those of zoo.cfg are outdated",
        MemberRecord::path(&dirs.data_dir).display()
    )));
    Ok(record.membership)
}

fn unlisted_error(
    settings: &Settings,
    id: i64,
    files: Option<&ConfigFiles>,
    running: Unlisted,
) -> ConfigError {
    match files.and(settings.get(&DYNAMIC_FILE)) {
        Some(setting) => {
            ConfigError::NotAMember { id, path: setting.value.into(), running: running.into() }
        }
        None => settings.missing(
            &format!("server.{id}"),
            &format!("myid says {id}, and there is no such line; add it, or change myid"),
        ),
    }
}

#[cfg(test)]
mod tests {
    use crate::fixtures::read_member;

    #[test]
    fn a_wildcard_in_the_own_line_gets_a_warning_with_reconfig() {
        let warns = |lines| {
            let notices = read_member(6, lines).notices;
            notices.iter().any(|notice| notice.text.contains("quorumListenOnAllIPs"))
        };
        assert!(warns("server.6=0.0.0.0:2888:3888\nreconfigEnabled=true"));
        assert!(!warns("server.6=0.0.0.0:2888:3888"));
        assert!(!warns("server.6=host6:2888:3888;0.0.0.0:2181\nreconfigEnabled=true"));
    }
}
