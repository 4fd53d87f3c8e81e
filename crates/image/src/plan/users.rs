//! Selects the user of the server, and checks its access to the directories.

use std::path::Path;

use super::context::{Action, Context, GENERATED};
use super::defaults::Image;
use super::layout::Layout;
use super::places::BITNAMI_VOLUME;
use crate::host::{Switch, User};
use crate::{JAAS_FILE, Result, is_within};

/// As root, gives the volumes to the user of the replaced image, and starts again as that user.
/// Returns false if the container does not allow that.
pub(super) fn drop_root(context: &Context<'_>, layout: &Layout) -> bool {
    let is_bitnami = layout.defaults.image == Image::Bitnami
        || is_within(&layout.data_dir, &context.path(BITNAMI_VOLUME));
    let user = if is_bitnami { User::BITNAMI } else { User::ZOOKEEPER };

    // Without capabilities, root cannot give its files away.
    let files = Path::new(&layout.data_dir).join("version-2");
    let nearest = files.ancestors().find_map(|it| context.host.metadata(it.to_str()?));
    let is_usable =
        |it: &Switch| *it == Switch::Capabilities || nearest.is_none_or(|it| it.owner != 0);
    let Some(switch) = context.host.find_switch(user).filter(is_usable) else {
        let User { uid, gid } = user;
        context.warn(format!(
            "cannot change from root to uid {uid}, so the server runs as root; start the \
             container with --user {uid}:{gid}"
        ));
        return false;
    };

    if switch == Switch::Capabilities {
        let dirs = [layout.data_dir.clone(), layout.log_dir.clone(), context.script_log_dir()];
        for path in dirs.into_iter().chain(config_files(context, &layout.conf_dir)) {
            context.add(Action::HandOver(path, user));
        }
    }

    context.export("HOME", "/");
    context.add(Action::Restart(user, switch));
    true
}

/// Returns what the user gets of the configuration directory. Mounted files keep their owner.
fn config_files(context: &Context<'_>, dir: &str) -> Vec<String> {
    let host = context.host;
    let volumes = context.volumes();
    if !volumes.iter().any(|volume| is_within(volume, dir)) {
        return vec![dir.into()];
    }

    // An earlier pass through the entry point may have generated these as root.
    let is_generated = |name: &String| match name.as_str() {
        "zoo.cfg" | JAAS_FILE => {
            host.read_text(&format!("{dir}/{name}")).is_some_and(|text| text.contains(GENERATED))
        }
        "zoo.cfg.provisional" => true,
        name => name.starts_with("ssl.") && name.ends_with("Store.password"),
    };
    let names = host.list(dir).unwrap_or_default().into_iter().filter(is_generated);
    let paths = names.map(|name| format!("{dir}/{name}"));
    paths.filter(|path| context.keeps(path) && !volumes.contains(path)).collect()
}

pub(super) fn require_writable(context: &Context<'_>, dir: &str) -> Result {
    let host = context.host;
    if let Some(dir) = [dir, &format!("{dir}/version-2")].iter().find(|it| !host.can_write(it)) {
        let owner = host.metadata(dir).map(|it| format!(", which belongs to uid {}", it.owner));
        return Err(format!(
            "uid {} cannot write to {dir}{}; mount a writable volume, and run as its owner",
            host.uid(),
            owner.unwrap_or_default()
        ));
    }
    context.add(Action::CreateDir(dir.into()));
    Ok(())
}
