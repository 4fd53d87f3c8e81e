//! The `setquota`, `listquota` and `delquota` commands.

use command::options::{ParsedArgs, flag, value};
use command::{CommandError, CommandResult, eprint_line};
use formats::connect_string::split_chroot;
use ops::{PathContext, check_path};
use rookeeper_client::{Client, CreateError, DeleteError, ErrorCode};
use serde_json::json;

use super::Command;
use crate::common::output::CommandOutput;
use crate::shell::Shell;
use crate::shell::quota::{self, LIMITS, QuotaValues, STATS};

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

const LIMIT_OPTIONS: [(&str, &str); 4] = [
    ("n", QuotaValues::COUNT),
    ("b", QuotaValues::BYTES),
    ("N", QuotaValues::COUNT_HARD),
    ("B", QuotaValues::BYTES_HARD),
];

/// Quotas are stored under `/zookeeper/quota`, which a session with a chroot cannot see (C-035).
///
/// # Errors
/// Returns an error if the connect string has a chroot.
fn reject_chroot(shell: &Shell) -> CommandResult {
    match split_chroot(shell.servers()).1 {
        "" | "/" => Ok(()),
        part => Err(CommandError::new(format!(
            "quotas are stored outside the chroot {part}; connect without it and use the full path"
        ))),
    }
}

/// Returns the key of the limit that the given option selects.
fn limit(args: &ParsedArgs) -> Option<&'static str> {
    LIMIT_OPTIONS.iter().find(|(option, _)| args.has(option)).map(|(_, limit)| *limit)
}

fn set(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    reject_chroot(shell)?;
    let client = shell.client()?;
    let path = args.word(1);
    if path.starts_with(quota::ROOT) {
        return shell
            .soft_fail_stderr(format!("cannot set a quota under the path: {}", quota::ROOT));
    }

    let (Some(limit), Some((option, _))) =
        (limit(args), LIMIT_OPTIONS.iter().find(|(option, _)| args.has(option)))
    else {
        return Ok(());
    };

    let counts = matches!(limit, QuotaValues::COUNT | QuotaValues::COUNT_HARD);
    let max = if counts { i64::from(i32::MAX) } else { i64::MAX };
    let wanted =
        args.value(option).and_then(|text| text.parse().ok()).filter(|wanted| *wanted <= max);
    match wanted {
        None => {
            shell.soft_fail_stderr("NumberFormatException happens when parsing the option value")?
        }
        Some(..=0) if counts => {
            shell.soft_fail_stderr("the num quota must be greater than zero")?
        }
        Some(..0) => {
            shell.soft_fail_stderr("the bytes quota must be greater than or equal to zero")?
        }
        Some(wanted) => {
            let warnings = shell.wait(set_limit(&client, check_path(path)?, limit, wanted))??;
            warnings.iter().for_each(|line| shell.print_notice(line));
        }
    }
    Ok(())
}

/// Sets a limit. Returns a warning for each limit that the current usage already exceeds.
async fn set_limit(
    client: &Client,
    path: &str,
    limit: &str,
    wanted: i64,
) -> CommandResult<Vec<String>> {
    if client.exists(path).await.for_path(path)?.is_none() {
        return Err(CommandError::new(format!("{path} does not exist.")));
    }
    let quota_path = quota::quota_path_of(path);
    // Rejects `/`, whose quota path would end with a slash.
    check_path(&quota_path)?;
    check_no_nested_quota(client, path).await?;

    for (end, _) in quota_path.match_indices('/').skip(1).chain([(quota_path.len(), "")]) {
        create_if_absent(client, &quota_path[..end], None).await?;
    }

    let limits = format!("{quota_path}/{LIMITS}");
    let stats = format!("{quota_path}/{STATS}");
    let mut quota_values = QuotaValues::default();
    let is_new = client.exists(&limits).await.for_path(&limits)?.is_none();
    if is_new {
        QuotaValues::ALL.iter().for_each(|key| quota_values.set(key, -1));
        quota_values.set(limit, wanted);
        create_if_absent(client, &limits, Some(&quota_values.to_string())).await?;
    } else {
        quota_values = QuotaValues::parse(&client.get(&limits).await.for_path(&limits)?.data);
        quota_values.set(limit, wanted);
    }

    // An interrupted `setquota` or `delquota` leaves limits without statistics.
    if client.exists(&stats).await.for_path(&stats)?.is_none() {
        let mut zero_usage = QuotaValues::default();
        zero_usage.set(QuotaValues::COUNT, 0);
        zero_usage.set(QuotaValues::BYTES, 0);
        create_if_absent(client, &stats, Some(&zero_usage.to_string())).await?;
    }

    let warnings = warnings(
        &quota_values,
        &QuotaValues::parse(&client.get(&stats).await.for_path(&stats)?.data),
    );
    if !is_new {
        client.set(&limits, quota_values.to_string().as_bytes()).await.for_path(&limits)?;
    }
    Ok(warnings)
}

async fn create_if_absent(client: &Client, path: &str, data: Option<&str>) -> CommandResult {
    let create = client.create(path, data.unwrap_or_default().as_bytes());
    let create = if data.is_none() { create.without_data() } else { create };
    match create.await {
        Ok(_) | Err(CreateError::NodeExists) => Ok(()),
        Err(error) => Err::<(), _>(error).for_path(path),
    }
}

/// Fails if an ancestor or a descendant of `path` has a quota, because quotas cannot be nested.
async fn check_no_nested_quota(client: &Client, path: &str) -> CommandResult {
    let quota_path = quota::quota_path_of(path);
    let shown =
        |quota_path: &str| quota_path.strip_prefix(quota::ROOT).unwrap_or_default().to_owned();

    let mut below = vec![quota_path.clone()];
    while let Some(at) = below.pop() {
        let Ok(children) = client.children(&at).await else { continue };
        if at != quota_path && children.names.iter().any(|name| name == LIMITS) {
            let child = shown(&at);
            return Err(CommandError::new(format!("{path} has a child {child} which has a quota")));
        }
        below.extend(children.names.iter().map(|name| format!("{at}/{name}")));
    }

    for (end, _) in quota_path.match_indices('/').filter(|(end, _)| *end > quota::ROOT.len()) {
        let at = &quota_path[..end];
        let limits = format!("{at}/{LIMITS}");
        if client.exists(&limits).await.for_path(&limits)?.is_some() {
            let parent = shown(at);
            return Err(CommandError::new(format!(
                "{path} has a parent {parent} which has a quota"
            )));
        }
    }
    Ok(())
}

fn warnings(limits: &QuotaValues, stats: &QuotaValues) -> Vec<String> {
    let kinds = [
        (QuotaValues::COUNT, QuotaValues::COUNT_HARD, "count"),
        (QuotaValues::BYTES, QuotaValues::BYTES_HARD, "bytes"),
    ];
    let exceeded = kinds.into_iter().filter_map(|(soft, hard, what)| {
        let used = stats.get(soft);
        let is_exceeded = [soft, hard].iter().any(|key| (0..used).contains(&limits.get(key)));
        is_exceeded.then(|| {
            format!(
                "[Warning]: the {what} quota you create is less than the existing {what}:{used}"
            )
        })
    });
    exceeded.collect()
}

fn list(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    reject_chroot(shell)?;
    let client = shell.client()?;
    let path = args.word(1);
    let quota_path = quota::quota_path_of(path);
    eprint_line(&format!("absolute path is {quota_path}/{LIMITS}"));

    for (name, what) in [(LIMITS, "quota"), (STATS, "stat")] {
        let at = format!("{quota_path}/{name}");
        match shell.wait(client.get(check_path(&at)?))? {
            Ok(node) => {
                let quota_values = QuotaValues::parse(&node.data);
                let shown = format!("Output {what} for {path} {quota_values}");
                shell.print_output(CommandOutput::new(shown, json!({ what: quota_values })));
            }
            Err(error) if error.code() == Some(ErrorCode::NoNode) => {
                return shell.soft_fail_stderr(format!("quota for {path} does not exist."));
            }
            Err(error) => return Err::<(), _>(error).for_path(&at),
        }
    }
    Ok(())
}

fn delete(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    reject_chroot(shell)?;
    let client = shell.client()?;
    let path = check_path(args.word(1))?;
    let mut quota_path = quota::quota_path_of(path);
    let limits = format!("{quota_path}/{LIMITS}");
    if shell.wait(client.exists(&limits))?.for_path(&limits)?.is_none() {
        return shell
            .soft_fail_stdout(CommandError::new(format!("Quota does not exist for {path}")));
    }

    if let Some(limit) = limit(args) {
        let mut quota_values =
            QuotaValues::parse(&shell.wait(client.get(&limits))?.for_path(&limits)?.data);
        quota_values.set(limit, -1);
        let quota_values = quota_values.to_string();
        let set = client.set(&limits, quota_values.as_bytes()).into_future();
        return shell.wait(set)?.for_path(&limits).map(drop);
    }

    // The limits go last, so that the quota still exists for a repetition of this command.
    for name in [STATS, LIMITS] {
        let at = format!("{quota_path}/{name}");
        match shell.wait(client.delete(&at).into_future())? {
            Err(DeleteError::NoNode) => {}
            deleted => deleted.for_path(&at)?,
        }
    }

    // Also delete the parents that existed only for this quota.
    while quota_path != quota::ROOT && shell.wait(client.delete(&quota_path).into_future())?.is_ok()
    {
        quota_path.truncate(quota_path.rfind('/').unwrap_or(0));
    }
    Ok(())
}
