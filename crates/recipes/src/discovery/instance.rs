//! What Curator's x-discovery and Spring Cloud write about a service's instance.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::uri::UriSpec;

/// The class that Spring Cloud Zookeeper reads the payload into.
const SPRING_CLASS: &str = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";

/// Where Spring Cloud keeps whether an instance takes requests.
const STATUS: &str = "instance_status";

/// The status of an instance that takes requests.
pub const UP: &str = "UP";

/// The status of one that runs and takes none.
pub const OUT_OF_SERVICE: &str = "OUT_OF_SERVICE";

/// How long an instance is registered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ServiceType {
    /// As long as its session lives.
    #[default]
    Dynamic,
    /// The same, and its znode has a number.
    DynamicSequential,
    /// Until it is taken out.
    Static,
    /// Until it is taken out.
    Permanent,
}

/// An instance of a service: the JSON of Curator's x-discovery, field by field.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceInstance {
    /// Of the service.
    pub name: String,
    /// Of this instance: no other of the service has it.
    pub id: String,
    /// A host name or an address.
    #[serde(default)]
    pub address: Option<String>,
    /// Where it is reached.
    #[serde(default)]
    pub port: Option<u16>,
    /// Where it is reached through TLS.
    #[serde(default)]
    pub ssl_port: Option<u16>,
    /// Whatever the service says about itself, as JSON. Java's readers want an object to name its class in `@class`.
    #[serde(default)]
    pub payload: Option<Box<RawValue>>,
    /// In milliseconds since 1970.
    #[serde(rename = "registrationTimeUTC", default)]
    pub registration_time_ms: i64,
    /// How long it is registered.
    #[serde(default)]
    pub service_type: ServiceType,
    /// How its address is made.
    #[serde(default)]
    pub uri_spec: Option<UriSpec>,
    /// Whether it takes requests; Curator's older programs do not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
}

/// Equal if they are the same JSON.
impl PartialEq for ServiceInstance {
    fn eq(&self, other: &ServiceInstance) -> bool {
        self.to_json() == other.to_json()
    }
}

/// What Spring Cloud puts into the payload.
#[derive(Debug, Serialize, Deserialize)]
struct SpringPayload {
    #[serde(rename = "@class")]
    class: String,
    id: String,
    name: String,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
}

impl ServiceInstance {
    /// An instance at `address:port`.
    #[must_use]
    pub fn new(service: &str, id: &str, address: &str, port: u16) -> ServiceInstance {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let since = since.unwrap_or(Duration::ZERO);
        ServiceInstance {
            name: service.to_owned(),
            id: id.to_owned(),
            address: Some(address.to_owned()),
            port: Some(port),
            ssl_port: None,
            payload: None,
            registration_time_ms: i64::try_from(since.as_millis()).unwrap_or(i64::MAX),
            service_type: ServiceType::Dynamic,
            uri_spec: None,
            enabled: None,
        }
    }

    /// The same as Spring Cloud writes it: with these metadata, a status, and `scheme://address:port` for its URI. An instance with a
    /// [payload](ServiceInstance::with_payload) of another kind has no metadata.
    #[must_use]
    pub fn with_metadata(mut self, metadata: &[(&str, &str)]) -> ServiceInstance {
        let mut all = self.metadata();
        all.entry(STATUS.to_owned()).or_insert_with(|| UP.to_owned());
        all.extend(metadata.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        self.set_metadata(all);
        self.uri_spec.get_or_insert_with(|| UriSpec::parse("{scheme}://{address}:{port}"));
        self
    }

    /// What a program says about itself, in any form that becomes JSON. For programs in Java it has to name its class: `"@class"`.
    ///
    /// # Errors
    /// When it does not become JSON.
    pub fn with_payload(
        mut self,
        payload: &impl Serialize,
    ) -> Result<ServiceInstance, serde_json::Error> {
        self.payload = Some(to_raw_value(payload)?);
        Ok(self)
    }

    /// Its metadata, as Spring Cloud keeps them; none if it is another's.
    #[must_use]
    pub fn metadata(&self) -> BTreeMap<String, String> {
        self.spring_payload().map(|payload| payload.metadata).unwrap_or_default()
    }

    fn spring_payload(&self) -> Option<SpringPayload> {
        let payload: SpringPayload = serde_json::from_str(self.payload.as_ref()?.get()).ok()?;
        (payload.class == SPRING_CLASS).then_some(payload)
    }

    fn set_metadata(&mut self, metadata: BTreeMap<String, String>) {
        if self.payload.is_some() && self.spring_payload().is_none() {
            return;
        }
        let (class, name) = (SPRING_CLASS.to_owned(), self.name.clone());
        let payload = match self.spring_payload() {
            Some(payload) => SpringPayload { metadata, ..payload },
            // What Spring calls its application's context.
            None => SpringPayload { class, id: "application-1".into(), name, metadata },
        };
        // Texts always become JSON.
        self.payload = to_raw_value(&payload).ok();
    }

    /// Whether it takes requests, in the words of Spring Cloud: [`UP`], [`OUT_OF_SERVICE`], or whatever else was said.
    #[must_use]
    pub fn status(&self) -> String {
        let status = if self.enabled == Some(false) { OUT_OF_SERVICE } else { UP };
        self.metadata().remove(STATUS).unwrap_or_else(|| status.to_owned())
    }

    /// Says whether it takes requests. An instance with a payload that is not Spring Cloud's is [enabled](ServiceInstance::enabled) or not, as Curator's programs know it.
    #[must_use]
    pub fn with_status(mut self, status: &str) -> ServiceInstance {
        if self.payload.is_some() && self.spring_payload().is_none() {
            self.enabled = Some(status.eq_ignore_ascii_case(UP));
            return self;
        }
        self.with_metadata(&[(STATUS, status)])
    }

    /// Whether it takes requests.
    #[must_use]
    pub fn is_up(&self) -> bool {
        let status = self.status();
        self.enabled != Some(false) && (status.is_empty() || status.eq_ignore_ascii_case(UP))
    }

    /// Where it is to be found: as its own specification says, or `http://address:port`.
    #[must_use]
    pub fn uri(&self) -> String {
        match &self.uri_spec {
            Some(spec) => spec.build(self),
            None => UriSpec::parse("{scheme}://{address}:{port}").build(self),
        }
    }

    /// As it stands in its znode.
    #[must_use]
    pub fn to_json(&self) -> String {
        // Texts and numbers always become JSON.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Reads what stands in a znode; none if that is no instance, or not yet.
    #[must_use]
    pub fn from_json(json: &[u8]) -> Option<ServiceInstance> {
        serde_json::from_slice(json).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPRING: &str = r#"{"name":"orders","id":"6a0c","address":"host","port":8080,"sslPort":null,"payload":{"@class":"org.springframework.cloud.zookeeper.discovery.ZookeeperInstance","id":"application-1","name":"orders","metadata":{"instance_status":"UP"}},"registrationTimeUTC":1700000000000,"serviceType":"DYNAMIC","uriSpec":{"parts":[{"value":"scheme","variable":true},{"value":"://","variable":false},{"value":"address","variable":true},{"value":":","variable":false},{"value":"port","variable":true}]}}"#;

    #[test]
    fn json_matches_spring_cloud() {
        let mut ours = ServiceInstance::new("orders", "6a0c", "host", 8080).with_metadata(&[]);
        ours.registration_time_ms = 1_700_000_000_000;
        assert_eq!(ours.to_json(), SPRING);
        assert_eq!(ours.uri(), "http://host:8080");
        let read = ServiceInstance::from_json(SPRING.as_bytes()).unwrap();
        assert_eq!(read.to_json(), SPRING);
        let out = read.with_status(OUT_OF_SERVICE);
        assert!(!out.is_up());
        assert_eq!(out.to_json(), SPRING.replace(r#":"UP""#, r#":"OUT_OF_SERVICE""#));
    }

    #[test]
    fn curator_fields_round_trip() {
        let json = r#"{"name":"a","id":"1","address":"h","port":null,"sslPort":7,"payload":["java.lang.Long",5],"registrationTimeUTC":1,"serviceType":"DYNAMIC_SEQUENTIAL","uriSpec":null,"enabled":false}"#;
        let read = ServiceInstance::from_json(json.as_bytes()).unwrap();
        assert_eq!(read.to_json(), json);
        assert!(!read.is_up());
        assert_eq!(read.uri(), "https://h:");
        // Fields may be missing, and others may come.
        let little = br#"{"name":"a","id":"1","x":{}}"#;
        assert!(ServiceInstance::from_json(little).unwrap().is_up());
        assert!(ServiceInstance::from_json(b"").is_none());
    }
}
