//! URI templates in the format of Curator's `UriSpec`.

use serde::{Deserialize, Serialize};

use super::instance::{ServiceInstance, ServiceType};

/// A template for an instance's URI, made of literal text and variables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UriSpec {
    parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    value: String,
    variable: bool,
}

impl UriSpec {
    /// Parses a template such as `{scheme}://{address}:{port}`.
    ///
    /// The other variables are `{name}`, `{id}`, `{ssl-port}`, `{registration-time-utc}` and
    /// `{service-type}`. Use `{[}` and `{]}` for literal braces.
    #[must_use]
    pub fn parse(text: &str) -> UriSpec {
        let mut parts = Vec::new();
        let mut push = |value: &str, variable| {
            if !value.is_empty() {
                parts.push(Part { value: value.to_owned(), variable });
            }
        };

        let mut rest = text;
        while let Some((before, (variable, after))) =
            rest.split_once('{').and_then(|(before, after)| Some((before, after.split_once('}')?)))
        {
            push(before, false);
            push(variable.trim(), true);
            rest = after;
        }
        push(rest, false);
        UriSpec { parts }
    }

    /// Expands the template for `instance`. Unknown variables expand to nothing.
    #[must_use]
    pub fn build(&self, instance: &ServiceInstance) -> String {
        let parts = self.parts.iter();
        parts
            .map(|part| match part.variable {
                true => value(instance, &part.value),
                false => part.value.clone(),
            })
            .collect()
    }
}

fn value(instance: &ServiceInstance, variable: &str) -> String {
    let port = |port: Option<u16>| port.map(|port| port.to_string()).unwrap_or_default();
    match variable {
        "scheme" => if instance.ssl_port.is_some() { "https" } else { "http" }.to_owned(),
        "name" => instance.name.clone(),
        "id" => instance.id.clone(),
        "address" => instance.address.clone().unwrap_or_default(),
        "port" => port(instance.port),
        "ssl-port" => port(instance.ssl_port),
        "registration-time-utc" => instance.registration_time_ms.to_string(),
        "service-type" => match instance.service_type {
            ServiceType::Dynamic => "dynamic",
            ServiceType::DynamicSequential => "dynamic_sequential",
            ServiceType::Static => "static",
            ServiceType::Permanent => "permanent",
        }
        .to_owned(),
        "[" => "{".to_owned(),
        "]" => "}".to_owned(),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substitutes_known_variables() {
        let mut instance = ServiceInstance::new("svc", "7", "h", 80);
        instance.ssl_port = Some(443);
        for (spec, expected) in [
            ("{scheme}://{address}:{ssl-port}/{name}", "https://h:443/svc"),
            ("{[}{id}{]} {service-type} {unheard-of}", "{7} dynamic "),
            ("no variable { here", "no variable { here"),
            ("", ""),
        ] {
            assert_eq!(UriSpec::parse(spec).build(&instance), expected, "{spec}");
        }
    }
}
