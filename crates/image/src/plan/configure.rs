//! Plans the files of a server in a given layout.

use super::context::{Action, Context};
use super::defaults::{Image, SELECTOR, check_synonyms, take_either};
use super::jaas::Logins;
use super::layout::Layout;
use super::settings::Settings;
use super::translate::Translator;
use super::{adoption, catalog, confluent, exports, provisional, security, users};
use crate::zoo_cfg::ZooCfg;
use crate::{FALLBACK_CONF, Result};

pub(super) fn configure(context: &Context<'_>, layout: &Layout, starts_server: bool) -> Result {
    let Layout { defaults, conf_dir, data_dir, log_dir, .. } = layout;
    security::check_anonymous_login(context, defaults.image)?;
    users::require_writable(context, data_dir)?;
    users::require_writable(context, log_dir)?;
    layout.report_unused(context);
    confluent::check_template(context, defaults.image)?;

    // Members that a reconfiguration has stored with the data must not be forgotten.
    let fallback = format!("{data_dir}/{FALLBACK_CONF}");
    let stored = ZooCfg::read(context.host, &format!("{fallback}/zoo.cfg")).unwrap_or_default();
    let dynamic_file = stored.get("dynamicConfigFile");
    let is_usual = dynamic_file.is_none() && context.host.can_write(conf_dir);
    if is_usual {
        context.add(Action::CreateDir(conf_dir.clone()));
    }
    let generated = if is_usual { conf_dir } else { &fallback };

    if layout.is_adopted {
        adoption::record(context, data_dir);
    } else if starts_server {
        adoption::remove_record(context, data_dir);
    }

    let id = select_id(context, layout, starts_server)?;
    let logins = Logins::read(context, conf_dir)?;
    let settings = translate(context, layout, &logins, generated, &id)?;
    let jaas_file = logins.write(context, generated, conf_dir);

    let dir = if layout.existing.is_some() { conf_dir } else { generated };
    let path = format!("{dir}/zoo.cfg");
    if let Some(file) = &layout.existing {
        security::check_protection(context, file, &path)?;
        report_overridden(context, defaults.image, settings, file, &path)?;
    } else {
        if let Some(file) = dynamic_file {
            let name = defaults.image.pick(["ZOO_SERVERS", "ZOO_SERVERS", confluent::SERVERS]);
            context.note(format!("{name} has no effect: the members are in {file}"));
        }
        provisional::write(context, &path, &settings.render(dynamic_file), true, starts_server);
    }

    let owner = logins.select_owner(context, data_dir)?;
    if starts_server {
        context.remove(&provisional::record_of(&path));
        context.remove(&provisional::record_of(&format!("{data_dir}/myid")));
    }

    exports::export_properties(context, layout, jaas_file.as_deref(), owner);
    if layout.reads_confluent {
        exports::export_kafka_flags(context, starts_server);
    }
    exports::export_log_level(context, defaults.image);
    context.export("ZOOCFGDIR", dir);
    context.export("ZOO_LOG_DIR", &context.script_log_dir());

    report_unused(context);
    let image = defaults.image.name();
    if let Some(cause) = &defaults.cause {
        context.note(format!("{cause} selects the {image} defaults"));
    }
    context.note(format!(
        "using {path} with the {image} defaults; data in {data_dir}, log in {log_dir}"
    ));
    Ok(())
}

fn translate(
    context: &Context<'_>,
    layout: &Layout,
    logins: &Logins,
    dir: &str,
    id: &str,
) -> Result<Settings> {
    let mut translator = Translator { context, layout, settings: Settings::default() };
    translator.translate_basics();
    translator.translate_http();
    translator.translate_authentication(logins)?;
    translator.translate_tls(dir)?;
    translator.translate_servers(id)?;

    if layout.reads_confluent {
        confluent::translate(context, layout, &mut translator.settings)?;
    }
    translator.translate_overrides()?;
    translator.add_default_ports();
    Ok(translator.settings)
}

/// Returns the server's id, and writes `myid`. An existing file wins, unless it is provisional or
/// the variable is Confluent's, whose image writes the file at every start.
fn select_id(context: &Context<'_>, layout: &Layout, starts_server: bool) -> Result<String> {
    let image = layout.defaults.image;
    let data_dir = &layout.data_dir;
    let names = ["ZOO_MY_ID", "ZOO_SERVER_ID"];
    let path = format!("{data_dir}/myid");
    // With the members in the other image's form, either id may be the stray one.
    let variables = &context.variables;

    if variables.has("ZOO_SERVERS") && variables.has_bitnami_servers() != (image == Image::Bitnami)
    {
        check_synonyms(context, names)?;
    }

    let given = take_either(context, image, names);
    let forced = if image == Image::Confluent { confluent::take_id(context)? } else { None };
    if (given.is_some() || forced.is_some())
        && provisional::is_provisional(context, &path, data_dir)
    {
        provisional::discard(context, &path);
    }

    if context.keeps(&path) && context.host.read(&path).is_none() {
        return Err(context.unreadable(&path));
    }
    let stored = context.host.read_myid(data_dir).filter(|_| context.keeps(&path));
    let id = forced.as_deref().or(stored.as_deref()).unwrap_or(given.map_or("1", |(_, id)| id));
    if let Some((name, value)) = given.filter(|(_, value)| *value != id) {
        context.warn(format!("{name}={value} has no effect: {path} has {id}"));
    }

    if stored.as_deref() != Some(id) {
        provisional::write(context, &path, &format!("{id}\n"), false, starts_server);
    }
    Ok(id.into())
}

/// Reports the variables that differ from an existing `zoo.cfg`.
fn report_overridden(
    context: &Context<'_>,
    image: Image,
    mut settings: Settings,
    file: &ZooCfg,
    path: &str,
) -> Result {
    for (key, name) in [("dataDir", "ZOO_DATA_DIR"), ("dataLogDir", "ZOO_DATA_LOG_DIR")] {
        if let Some(dir) = context.variables.get(name) {
            settings.put(key, dir, name);
        }
    }

    for setting in settings.iter().filter(|it| !it.origin.is_empty() && !it.is_in(file)) {
        let name = &setting.origin;
        let key = &setting.key;
        let is_required = confluent::is_security(name)
            || name == confluent::SERVERS && file.get("dynamicConfigFile").is_none();
        if image == Image::Confluent && is_required && file.get(key).is_none() {
            return Err(format!("{name} is set, but {path} exists and does not have {key}"));
        }
        context.warn(format!("{name} has no effect: {path} exists, and is used as it is"));
    }
    Ok(())
}

/// Names the variables that nothing has taken, without their values.
fn report_unused(context: &Context<'_>) {
    for name in context.variables.unused() {
        let warn = |reason: &str| context.warn(format!("{name} has no effect: {reason}"));
        if name == "ZOO_HEAP_SIZE" {
            context.note(format!("{name} has no effect: the container's memory limit applies"));
        } else if catalog::find(name).is_some() {
            warn("the feature that it configures is off");
        } else if confluent::is_variable(name) {
            warn(&format!("it belongs to Confluent's image; {SELECTOR}=confluent selects that"));
        } else {
            warn("it is not a variable of this image");
        }
    }
}
