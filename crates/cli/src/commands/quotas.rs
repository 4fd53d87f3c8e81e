//! setquota, listquota, delquota.

use rookeeper_client::{Client, CreateError, ErrorCode};
use serde_json::json;

use super::Command;
use crate::answer::Answer;
use crate::complaint::{About, Complaint, see_path};
use crate::quota::{self, LIMITS, STATS, Track};
use crate::shell::Shell;
use tools::complain;
use tools::options::{Given, flag, value};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("delquota", "[-n|-b|-N|-B] path", 1, delete).with_one_of(&[
        flag("n", "num soft quota"),
        flag("b", "bytes soft quota"),
        flag("N", "num hard quota"),
        flag("B", "bytes hard quota"),
    ]),
    Command::new("listquota", "path", 1, list),
    Command::new("setquota", "-n|-b|-N|-B val path", 1, set)
        .with_one_of(&[
            value("n", "num soft quota"),
            value("b", "bytes soft quota"),
            value("N", "num hard quota"),
            value("B", "bytes hard quota"),
        ])
        .required(),
];

const LIMIT_OPTIONS: [(&str, &str); 4] =
    [("n", Track::COUNT), ("b", Track::BYTES), ("N", Track::COUNT_HARD), ("B", Track::BYTES_HARD)];

/// Quotas lie beside what they are for, and a session that takes a part of the tree for the whole does not see them (C-035).
///
/// # Errors
/// When this is one.
fn see_that_all_is_seen(shell: &Shell) -> Result<(), Complaint> {
    match shell.servers().find('/').map(|begin| &shell.servers()[begin..]) {
        None | Some("/") => Ok(()),
        Some(part) => Err(Complaint::new(format!(
            "quotas are kept outside of {part}: connect without it, and name the whole path"
        ))),
    }
}

/// The limit that an option is about.
fn limit(given: &Given) -> Option<&'static str> {
    LIMIT_OPTIONS.iter().find(|(option, _)| given.has(option)).map(|(_, limit)| *limit)
}

fn set(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    see_that_all_is_seen(shell)?;
    let client = shell.client()?;
    let path = given.word(1);
    if path.starts_with(quota::ROOT) {
        return shell.tolerate(format!("cannot set a quota under the path: {}", quota::ROOT));
    }
    let (Some(limit), Some((option, _))) =
        (limit(given), LIMIT_OPTIONS.iter().find(|(option, _)| given.has(option)))
    else {
        return Ok(());
    };
    let counts = matches!(limit, Track::COUNT | Track::COUNT_HARD);
    let most = if counts { i64::from(i32::MAX) } else { i64::MAX };
    let wanted =
        given.value(option).and_then(|text| text.parse().ok()).filter(|wanted| *wanted <= most);
    match wanted {
        None => shell.tolerate("NumberFormatException happens when parsing the option value")?,
        Some(..=0) if counts => shell.tolerate("the num quota must be greater than zero")?,
        Some(..0) => shell.tolerate("the bytes quota must be greater than or equal to zero")?,
        Some(wanted) => {
            let warnings = shell.wait(set_limit(&client, see_path(path)?, limit, wanted))??;
            warnings.iter().for_each(|line| shell.remark(line));
        }
    }
    Ok(())
}

/// Sets a limit, and says what is beyond it already.
async fn set_limit(
    client: &Client,
    path: &str,
    limit: &str,
    wanted: i64,
) -> Result<Vec<String>, Complaint> {
    if client.exists(path).await.about(path)?.is_none() {
        return Err(Complaint::new(format!("{path} does not exist.")));
    }
    let place = quota::place(path);
    // The root's would end with a slash.
    see_path(&place)?;
    see_that_no_other_counts(client, path).await?;
    for (end, _) in place.match_indices('/').skip(1).chain([(place.len(), "")]) {
        create_if_absent(client, &place[..end], None).await?;
    }
    let (limits, stats) = (format!("{place}/{LIMITS}"), format!("{place}/{STATS}"));
    let mut track = Track::default();
    let is_new = client.exists(&limits).await.about(&limits)?.is_none();
    if is_new {
        Track::ALL.iter().for_each(|key| track.set(key, -1));
        track.set(limit, wanted);
        create_if_absent(client, &limits, Some(&track.to_string())).await?;
        let mut none = Track::default();
        none.set(Track::COUNT, 0);
        none.set(Track::BYTES, 0);
        create_if_absent(client, &stats, Some(&none.to_string())).await?;
    } else {
        track = Track::parse(&client.get(&limits).await.about(&limits)?.data);
        track.set(limit, wanted);
    }
    let warnings = warnings(&track, &Track::parse(&client.get(&stats).await.about(&stats)?.data));
    if !is_new {
        client.set(&limits, track.to_string().as_bytes()).await.about(&limits)?;
    }
    Ok(warnings)
}

async fn create_if_absent(
    client: &Client,
    path: &str,
    data: Option<&str>,
) -> Result<(), Complaint> {
    let create = client.create(path, data.unwrap_or_default().as_bytes());
    let create = if data.is_none() { create.without_data() } else { create };
    match create.await {
        Ok(_) | Err(CreateError::NodeExists) => Ok(()),
        Err(error) => Err::<(), _>(error).about(path),
    }
}

/// Of a path from the root to a leaf only one znode may have a quota.
async fn see_that_no_other_counts(client: &Client, path: &str) -> Result<(), Complaint> {
    let place = quota::place(path);
    let shown = |place: &str| place.strip_prefix(quota::ROOT).unwrap_or_default().to_owned();
    let mut below = vec![place.clone()];
    while let Some(at) = below.pop() {
        let Ok(children) = client.children(&at).await else { continue };
        if at != place && children.names.iter().any(|name| name == LIMITS) {
            let child = shown(&at);
            return Err(Complaint::new(format!("{path} has a child {child} which has a quota")));
        }
        below.extend(children.names.iter().map(|name| format!("{at}/{name}")));
    }
    for (end, _) in place.match_indices('/').filter(|(end, _)| *end > quota::ROOT.len()) {
        let at = &place[..end];
        let limits = format!("{at}/{LIMITS}");
        if client.exists(&limits).await.about(&limits)?.is_some() {
            let parent = shown(at);
            return Err(Complaint::new(format!("{path} has a parent {parent} which has a quota")));
        }
    }
    Ok(())
}

fn warnings(limits: &Track, stats: &Track) -> Vec<String> {
    let kinds =
        [(Track::COUNT, Track::COUNT_HARD, "count"), (Track::BYTES, Track::BYTES_HARD, "bytes")];
    let exceeded = kinds.into_iter().filter_map(|(soft, hard, what)| {
        let there = stats.get(soft);
        let is_exceeded = [soft, hard].iter().any(|key| (0..there).contains(&limits.get(key)));
        is_exceeded.then(|| {
            format!(
                "[Warning]: the {what} quota you create is less than the existing {what}:{there}"
            )
        })
    });
    exceeded.collect()
}

fn list(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    see_that_all_is_seen(shell)?;
    let client = shell.client()?;
    let path = given.word(1);
    let place = quota::place(path);
    complain(&format!("absolute path is {place}/{LIMITS}"));
    for (name, what) in [(LIMITS, "quota"), (STATS, "stat")] {
        let at = format!("{place}/{name}");
        match shell.wait(client.get(see_path(&at)?))? {
            Ok(node) => {
                let track = Track::parse(&node.data);
                let shown = format!("Output {what} for {path} {track}");
                shell.answer(Answer::new(shown, json!({ what: track })));
            }
            Err(error) if error.code() == Some(ErrorCode::NoNode) => {
                return shell.tolerate(format!("quota for {path} does not exist."));
            }
            Err(error) => return Err::<(), _>(error).about(&at),
        }
    }
    Ok(())
}

fn delete(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    see_that_all_is_seen(shell)?;
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let mut place = quota::place(path);
    let limits = format!("{place}/{LIMITS}");
    if shell.wait(client.exists(&limits))?.about(&limits)?.is_none() {
        return shell.forgive(Complaint::new(format!("Quota does not exist for {path}")));
    }
    if let Some(limit) = limit(given) {
        let mut track = Track::parse(&shell.wait(client.get(&limits))?.about(&limits)?.data);
        track.set(limit, -1);
        let track = track.to_string();
        let set = client.set(&limits, track.as_bytes()).into_future();
        return shell.wait(set)?.about(&limits).map(drop);
    }
    for name in [LIMITS, STATS] {
        let at = format!("{place}/{name}");
        shell.wait(client.delete(&at).into_future())?.about(&at)?;
    }
    // What was there for this quota alone goes, too.
    while place != quota::ROOT && shell.wait(client.delete(&place).into_future())?.is_ok() {
        place.truncate(place.rfind('/').unwrap_or(0));
    }
    Ok(())
}
