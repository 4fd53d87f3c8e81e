//! Selects the directories, and whether Confluent's variables apply to the data in them.
//!
//! # Invariants
//! - A server never starts empty beside the data of a replaced image, unless it is told to.
//! - Data that 0.1.0 has served keeps its directory and its mode. That release ignored Confluent's
//!   variables and wurstmeister's `zoo.cfg`, so the "members" may be standalone servers, of which
//!   an election would keep only one's data (C-202).

use super::adoption;
use super::context::Context;
use super::defaults::{self, Defaults, Image, SELECTOR};
use super::places::{
    BITNAMI_CONF, BITNAMI_DATA, BITNAMI_VOLUME, CONFLUENT_DATA, CONFLUENT_LOG, OFFICIAL_DATA,
    OFFICIAL_LOG,
};
use crate::zoo_cfg::ZooCfg;
use crate::{Result, file_name, is_within};

pub(super) struct Layout {
    pub defaults: Defaults,
    /// True if Confluent's security variables and JVM flags apply. Its other variables also need
    /// Confluent's defaults.
    pub reads_confluent: bool,
    /// True if the data directory is served with the settings that 0.1.0 ignored.
    pub is_adopted: bool,
    pub conf_dir: String,
    /// The `zoo.cfg` in `conf_dir`.
    pub existing: Option<ZooCfg>,
    pub data_dir: String,
    pub log_dir: String,
}

/// Selects the layout. `official_conf` is the official image's configuration directory.
pub(super) fn select(
    context: &Context<'_>,
    mut defaults: Defaults,
    official_conf: &str,
) -> Result<Layout> {
    let mut conf_dir = select_conf_dir(context, defaults.image, official_conf)?;
    let mut existing = read_config(context, &conf_dir)?;
    let earlier = find_earlier_data(context, existing.as_ref());
    let had = |prefix| earlier.as_ref().is_some_and(|dir| context.host.has_files(dir, prefix));
    let was_ours = had("rookeeper.");
    let was_member = had("currentEpoch");
    let may_be_standalone = was_ours || earlier.is_some() && !was_member;

    let confluent = defaults::find_confluent(context, &defaults);
    let mut is_adopted = confluent.is_some_and(|cause| cause == SELECTOR || !may_be_standalone);
    if is_adopted {
        defaults = Defaults { image: Image::Confluent, cause: confluent.map(String::from) };
    }
    if existing.is_none()
        && !was_ours
        && !context.variables.has("ZOO_CONF_DIR")
        && let Some(dir) =
            context.wurstmeister_dirs("conf").into_iter().find(|it| has_config(context, it))
    {
        existing = read_config(context, &dir)?;
        conf_dir = dir;
        is_adopted = true;
    }

    let [data_dir, log_dir] = configured_dirs(context, existing.as_ref());
    if existing.is_some() && data_dir.is_none() {
        return Err(format!("{conf_dir}/zoo.cfg has no dataDir"));
    }
    let is_found = data_dir.is_none() || defaults.image == Image::Confluent;
    let data_dir = select_data_dir(context, &defaults, data_dir, log_dir.as_deref())?;
    let is_secondary = is_found && context.secondary_dirs().contains(&data_dir);
    let log_dir = match log_dir {
        Some(dir) => dir,
        None if existing.is_some() => data_dir.clone(),
        None => select_log_dir(context, defaults.image, &data_dir, is_secondary)?,
    };
    let official_log = context.path(OFFICIAL_LOG);
    if !context.host.has_logs(&log_dir) && context.host.has_logs(&official_log) {
        return Err(format!(
            "the log directory {log_dir} is empty, but {official_log} has transaction logs; use \
             that directory, or remove its volume"
        ));
    }
    let reads_confluent = confluent.is_some();
    Ok(Layout { defaults, reads_confluent, is_adopted, conf_dir, existing, data_dir, log_dir })
}

fn has_config(context: &Context<'_>, dir: &str) -> bool {
    context.keeps(&format!("{dir}/zoo.cfg"))
}

fn read_config(context: &Context<'_>, dir: &str) -> Result<Option<ZooCfg>> {
    let path = format!("{dir}/zoo.cfg");
    let read = || ZooCfg::read(context.host, &path).ok_or_else(|| context.unreadable(&path));
    has_config(context, dir).then(read).transpose()
}

/// Returns the directory that has a `zoo.cfg`, or else the default of the image.
fn select_conf_dir(context: &Context<'_>, image: Image, official: &str) -> Result<String> {
    if let Some(dir) = context.variables.take("ZOO_CONF_DIR") {
        return Ok(dir.into());
    }
    let bitnami = context.path(BITNAMI_CONF);
    match (has_config(context, official), has_config(context, &bitnami), image) {
        (true, true, _) if !context.host.is_same(official, &bitnami) => Err(format!(
            "both {official} and {bitnami} have a zoo.cfg; select one with ZOO_CONF_DIR"
        )),
        (_, true, _) | (false, _, Image::Bitnami) => Ok(bitnami),
        _ => Ok(official.into()),
    }
}

/// Returns the data and log directories that `zoo.cfg` or the variables name.
fn configured_dirs(context: &Context<'_>, existing: Option<&ZooCfg>) -> [Option<String>; 2] {
    let variables = &context.variables;
    [("dataDir", "ZOO_DATA_DIR"), ("dataLogDir", "ZOO_DATA_LOG_DIR")].map(|(key, name)| {
        let own = variables.take(name);
        let extra = variables.get("ZOO_CFG_EXTRA").unwrap_or_default().rsplit(' ');
        let mut extra = extra.filter_map(|word| word.strip_prefix(key)?.strip_prefix('='));
        let extra = extra.find(|dir| !dir.is_empty());
        let from_variables = variables.get(&format!("ZOO_CFG_{key}")).or(extra).or(own);
        existing.map_or(from_variables, |file| file.get(key)).map(String::from)
    })
}

/// Returns the directory whose data 0.1.0 would serve, unless it is adopted.
fn find_earlier_data(context: &Context<'_>, existing: Option<&ZooCfg>) -> Option<String> {
    let [data_dir, log_dir] = configured_dirs(context, existing);
    let dir = match data_dir {
        Some(dir) => context.host.has_data(&dir).then_some(dir),
        None => with_data(context, context.primary_dirs(), log_dir.as_deref()).pop(),
    };
    dir.filter(|dir| !adoption::is_adopted(context, dir))
}

/// Returns the distinct directories that have data, apart from a mere log directory.
fn with_data(context: &Context<'_>, mut dirs: Vec<String>, log_dir: Option<&str>) -> Vec<String> {
    let host = context.host;
    let is_log_dir = |dir: &str| log_dir.is_some_and(|log_dir| host.is_same(dir, log_dir));
    dirs.retain(|dir| host.has_files(dir, if is_log_dir(dir) { "snapshot." } else { "" }));
    dirs.dedup_by(|a, b| host.is_same(a, b));
    dirs
}

fn select_data_dir(
    context: &Context<'_>,
    defaults: &Defaults,
    configured: Option<String>,
    log_dir: Option<&str>,
) -> Result<String> {
    let mut found = with_data(context, context.primary_dirs(), log_dir);
    if found.is_empty() && (configured.is_none() || defaults.image == Image::Confluent) {
        found = with_data(context, context.secondary_dirs(), log_dir);
    }

    match (configured, &found[..]) {
        (Some(dir), [other, ..]) if !context.host.has_data(&dir) => Err(format!(
            "the data directory {dir} is empty, but {other} has data; use that directory, or \
             remove its volume"
        )),
        (Some(dir), _) => Ok(dir),
        (None, [a, b, ..]) => {
            Err(format!("both {a} and {b} have data; select one with ZOO_DATA_DIR"))
        }
        (None, [dir]) => Ok(dir.clone()),
        (None, []) => Ok(select_new_data_dir(context, defaults)),
    }
}

fn select_new_data_dir(context: &Context<'_>, defaults: &Defaults) -> String {
    let confluent = context.path(CONFLUENT_DATA);
    let may_be_confluent = defaults.image == Image::Confluent || defaults.cause.is_none();
    // ZooKeeper 3.4 has only a log until its first snapshot.
    let has_log = context.host.has_logs(&context.path(CONFLUENT_LOG));

    if context.is_provided(BITNAMI_DATA) {
        context.path(BITNAMI_DATA)
    } else if has_log || may_be_confluent && context.is_on_volume(&confluent) {
        confluent
    } else {
        let mounted =
            context.wurstmeister_dirs("data").into_iter().find(|it| context.is_on_volume(it));
        mounted.unwrap_or_else(|| context.path(OFFICIAL_DATA))
    }
}

fn select_log_dir(
    context: &Context<'_>,
    image: Image,
    data_dir: &str,
    is_secondary: bool,
) -> Result<String> {
    let official = context.path(OFFICIAL_LOG);
    let is_bitnami = image == Image::Bitnami || is_within(data_dir, &context.path(BITNAMI_VOLUME));
    let is_confluent = data_dir == context.path(CONFLUENT_DATA);
    let host = context.host;
    let confluent = context.path(CONFLUENT_LOG);
    let has_confluent_log = is_secondary && context.is_provided(CONFLUENT_LOG)
        || host.has_logs(&confluent) && !host.has_logs(&official);

    if host.has_logs(data_dir) {
        Ok(data_dir.into())
    } else if is_confluent && has_confluent_log {
        Ok(confluent)
    } else if !is_secondary && (host.has_logs(&official) || !is_bitnami) {
        Ok(official)
    } else if is_secondary && host.has_files(data_dir, "rookeeper.synced") {
        // Unlike the server's refusal, this one names the volume.
        Err(format!(
            "the transaction log of the data in {data_dir} is missing; mount its volume, such as \
             {CONFLUENT_LOG}, or remove {data_dir}/version-2/rookeeper.synced to give up the writes \
             after the last snapshot"
        ))
    } else {
        Ok(data_dir.into())
    }
}

impl Layout {
    /// Names the data, volumes and files that look meant for ZooKeeper, and are not used.
    pub(super) fn report_unused(&self, context: &Context<'_>) {
        let Layout { data_dir, log_dir, conf_dir, .. } = self;
        let host = context.host;
        let volumes = context.volumes();
        let is_used = |dir: &str| host.is_same(dir, data_dir) || host.is_same(dir, log_dir);

        let mut dirs = [context.primary_dirs(), context.secondary_dirs()].concat();
        for volume in &volumes {
            dirs.extend(["", "/data", "/log", "/datalog"].map(|name| format!("{volume}{name}")));
        }
        dirs.retain(|it| {
            host.exists(&format!("{it}/version-2")) && host.has_data(it) && !is_used(it)
        });
        for dir in &dirs {
            context.warn(format!(
                "the data in {dir} is not used: the server has that in {data_dir}; ZOO_DATA_DIR \
                 and ZOO_DATA_LOG_DIR select other directories"
            ));
        }

        for volume in volumes.iter().filter(|it| is_data_volume(it) && !is_used(it)) {
            if !dirs.iter().chain([data_dir, log_dir, conf_dir]).any(|it| is_within(it, volume)) {
                context
                    .warn(format!("the volume at {volume} is not used: the data is in {data_dir}"));
            }
        }

        let files = context.wurstmeister_dirs("conf/zoo.cfg").into_iter();
        for file in files.chain([context.path("/etc/kafka/zookeeper.properties")]) {
            if host.exists(&file) && !host.is_same(&file, &format!("{conf_dir}/zoo.cfg")) {
                context.warn(format!("{file} is not used: the configuration is in {conf_dir}"));
            }
        }

        let is_java_data = host.has_data(data_dir) && !host.has_files(data_dir, "rookeeper.");
        if *data_dir == context.path(CONFLUENT_DATA) && is_java_data && !host.has_logs(log_dir) {
            context.warn(format!(
                "{log_dir} has no transaction log, so writes after the last snapshot are missing; \
                 Confluent's image keeps them in a volume at {CONFLUENT_LOG}"
            ));
        }
    }
}

fn is_data_volume(path: &str) -> bool {
    let is_data = ["data", "datalog", "log", "txlog"].contains(&file_name(path));
    is_data && ["/zoo", "/zk"].iter().any(|part| path.contains(part))
        || ["/bitnami", BITNAMI_VOLUME, "/lib/zookeeper", "/tmp/zookeeper"]
            .iter()
            .any(|it| path.ends_with(it))
}
