//! Recognizes the image that a deployment was written for. Each image ignores the variables of the
//! others, so a working deployment may have stray ones.

use super::catalog::{SECURITY_SWITCHES, is_bitnami_tuning};
use super::confluent;
use super::context::Context;
use super::places::{BITNAMI_DATA, BITNAMI_VOLUME, CONFLUENT_DATA};
use crate::Result;

pub(super) const SELECTOR: &str = "ROOKEEPER_IMAGE_DEFAULTS";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Image {
    Official,
    Bitnami,
    Confluent,
}

impl Image {
    pub(super) fn name(self) -> &'static str {
        self.pick(["official", "bitnami", "confluent"])
    }

    pub(super) fn pick<T>(self, [official, bitnami, confluent]: [T; 3]) -> T {
        match self {
            Image::Official => official,
            Image::Bitnami => bitnami,
            Image::Confluent => confluent,
        }
    }
}

/// The image whose defaults apply.
pub(super) struct Defaults {
    pub image: Image,
    /// The variable or volume that selected it.
    pub cause: Option<String>,
}

/// Selects the defaults without regard to Confluent's variables.
pub(super) fn select(context: &Context<'_>) -> Defaults {
    let variables = &context.variables;
    let select = |image, cause: &str| Defaults { image, cause: Some(cause.into()) };
    match variables.take(SELECTOR) {
        Some("bitnami") => return select(Image::Bitnami, SELECTOR),
        Some("confluent") => return select(Image::Confluent, SELECTOR),
        Some(_) => return select(Image::Official, SELECTOR),
        None => {}
    }

    // Bitnami's image does not start without such a switch, nor the official one with such a list.
    let switch = SECURITY_SWITCHES[..3].iter().find(|it| variables.get(it) == Some("true"));
    let strong = switch.copied().or(variables.has_bitnami_servers().then_some("ZOO_SERVERS"));
    let any =
        strong.or(variables.first(&SECURITY_SWITCHES)).or(variables.first(&["ZOO_SERVER_ID"]));
    let has_volume = context.is_provided(BITNAMI_DATA);

    match (any.filter(|_| has_volume), variables.find_official(), strong) {
        (Some(name), _, _) | (None, None, Some(name)) => select(Image::Bitnami, name),
        (None, Some(name), _) => select(Image::Official, name),
        _ if has_volume => select(Image::Bitnami, &format!("the volume at {BITNAMI_VOLUME}")),
        _ => Defaults { image: Image::Official, cause: None },
    }
}

/// Returns the variable which shows that the deployment is for Confluent's image, and not `other`.
pub(super) fn find_confluent(context: &Context<'_>, other: &Defaults) -> Option<&'static str> {
    let variables = &context.variables;
    let servers = variables.get("ZOO_SERVERS").unwrap_or_default().replace(',', " ");
    let is_other_ensemble = servers.split_whitespace().count() > 1
        || variables.has_bitnami_servers() && servers.trim_end_matches(';').contains(';');
    if variables.has(SELECTOR) {
        return (other.image == Image::Confluent).then_some(SELECTOR);
    } else if is_other_ensemble && !context.is_provided(CONFLUENT_DATA) {
        return None;
    } else if confluent::lists_members(variables) {
        return Some(confluent::SERVERS);
    }

    // Confluent's image does not start without a port.
    let port = variables.first(&["ZOOKEEPER_CLIENT_PORT", "ZOOKEEPER_SECURE_CLIENT_PORT"])?;
    let is_bitnami =
        context.is_provided(BITNAMI_DATA) || variables.get("ZOO_ENABLE_AUTH") == Some("true");
    let has_evidence = context.is_provided(CONFLUENT_DATA) || confluent::has_security(context);
    let is_other = other.cause.is_some() || !context.wurstmeister_dirs("data").is_empty();
    (!is_other || has_evidence && !is_bitnami).then_some(port)
}

/// Refuses invalid values, except in stray variables that the replaced image would not have read.
pub(super) fn check_values(context: &Context<'_>, defaults: &Defaults) -> Result {
    let variables = &context.variables;
    let is_other_image = defaults.image == Image::Official && defaults.cause.is_some()
        || find_confluent(context, defaults).is_some();
    for (name, reason) in &variables.invalid {
        let is_only_id =
            *name == "ZOO_SERVER_ID" && variables.first(&["ZOO_MY_ID", confluent::ID]).is_none();
        if !is_other_image || !is_bitnami_tuning(name) || is_only_id {
            return Err(reason.clone());
        }
        context.warn(format!("{name} has no effect: {reason}"));
    }
    Ok(())
}

/// Takes a setting for which the official image and Bitnami's have a variable each, in that order.
/// Returns the variable and its value.
pub(super) fn take_either<'a>(
    context: &'a Context<'_>,
    image: Image,
    mut names: [&'static str; 2],
) -> Option<(&'static str, &'a str)> {
    if image == Image::Bitnami {
        names.reverse();
    }
    let [own, stray] = names.map(|name| Some((name, context.variables.take(name)?)));
    if own.zip(stray).is_some_and(|(own, stray)| own.1 != stray.1) {
        context.warn(format!("{} has no effect: {} is set", names[1], names[0]));
    }
    own.or(stray)
}

/// Refuses two names of one setting with different values.
pub(super) fn check_synonyms(context: &Context<'_>, [a, b]: [&str; 2]) -> Result {
    match context.variables.get(a).zip(context.variables.get(b)) {
        Some((one, other)) if one != other => {
            Err(format!("{a} and {b} are the same setting, but differ; set only one"))
        }
        _ => Ok(()),
    }
}
