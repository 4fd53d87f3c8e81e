//! The JSON record of a service instance, as written by Curator's x-discovery and Spring Cloud.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::uri::UriSpec;

/// The class that Spring Cloud Zookeeper reads the payload into.
const SPRING_CLASS: &str = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";

/// The metadata key of an instance's status in Spring Cloud.
const STATUS: &str = "instance_status";

/// The status of an instance that accepts requests.
pub const UP: &str = "UP";

/// The status of an instance that is running but accepts no requests.
pub const OUT_OF_SERVICE: &str = "OUT_OF_SERVICE";

/// The lifetime of an instance's registration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ServiceType {
    /// Registered as long as its session lives.
    #[default]
    Dynamic,
    /// Like `Dynamic`, with a numeric suffix on the znode's name.
    DynamicSequential,
    /// Registered until it is explicitly unregistered.
    Static,
    /// Registered until it is explicitly unregistered, like `Static`.
    Permanent,
}

/// An instance of a service. The fields match the JSON of Curator's x-discovery.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceInstance {
    /// The name of the service.
    pub name: String,
    /// The instance's id, unique within the service.
    pub id: String,
    /// The host name or IP address.
    #[serde(default)]
    pub address: Option<String>,
    /// The plaintext port.
    #[serde(default)]
    pub port: Option<u16>,
    /// The TLS port.
    #[serde(default)]
    pub ssl_port: Option<u16>,
    /// Application-defined JSON. Java readers require an object to name its class in `@class`.
    #[serde(default)]
    pub payload: Option<Box<RawValue>>,
    /// The time of registration, in milliseconds since the Unix epoch.
    #[serde(rename = "registrationTimeUTC", default)]
    pub registration_time_ms: i64,
    /// The lifetime of the registration.
    #[serde(default)]
    pub service_type: ServiceType,
    /// The template for the instance's URI.
    #[serde(default)]
    pub uri_spec: Option<UriSpec>,
    /// Whether the instance accepts requests. Older Curator versions omit this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
}

/// Instances are equal if they serialize to the same JSON.
impl PartialEq for ServiceInstance {
    fn eq(&self, other: &ServiceInstance) -> bool {
        self.to_json() == other.to_json()
    }
}

/// The payload that Spring Cloud writes.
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
    /// Returns a dynamic instance of `service` at `address:port`.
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

    /// Adds metadata in Spring Cloud's format, with a default status and the URI template
    /// `scheme://address:port`.
    ///
    /// An instance with a custom [payload](ServiceInstance::with_payload) cannot have metadata.
    #[must_use]
    pub fn with_metadata(mut self, metadata: &[(&str, &str)]) -> ServiceInstance {
        let mut all = self.metadata();
        all.entry(STATUS.to_owned()).or_insert_with(|| UP.to_owned());
        all.extend(metadata.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        self.set_metadata(all);
        self.uri_spec.get_or_insert_with(|| UriSpec::parse("{scheme}://{address}:{port}"));
        self
    }

    /// Sets a custom payload. For Java readers, it must name its class in `"@class"`.
    ///
    /// # Errors
    /// Returns an error if `payload` cannot be serialized as JSON.
    pub fn with_payload(
        mut self,
        payload: &impl Serialize,
    ) -> Result<ServiceInstance, serde_json::Error> {
        self.payload = Some(to_raw_value(payload)?);
        Ok(self)
    }

    /// Returns the Spring Cloud metadata, which is empty if the payload has another format.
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

        let class = SPRING_CLASS.to_owned();
        let name = self.name.clone();
        let payload = match self.spring_payload() {
            Some(payload) => SpringPayload { metadata, ..payload },
            // Spring's default id of the application context.
            None => SpringPayload { class, id: "application-1".into(), name, metadata },
        };

        // Serializing strings cannot fail.
        self.payload = to_raw_value(&payload).ok();
    }

    /// Returns the Spring Cloud status: [`UP`], [`OUT_OF_SERVICE`] or a custom value.
    #[must_use]
    pub fn status(&self) -> String {
        let status = if self.enabled == Some(false) { OUT_OF_SERVICE } else { UP };
        self.metadata().remove(STATUS).unwrap_or_else(|| status.to_owned())
    }

    /// Sets the status. For an instance with a custom payload, sets Curator's
    /// [enabled](ServiceInstance::enabled) flag instead.
    #[must_use]
    pub fn with_status(mut self, status: &str) -> ServiceInstance {
        if self.payload.is_some() && self.spring_payload().is_none() {
            self.enabled = Some(status.eq_ignore_ascii_case(UP));
            return self;
        }
        self.with_metadata(&[(STATUS, status)])
    }

    /// Returns `true` if the instance accepts requests.
    #[must_use]
    pub fn is_up(&self) -> bool {
        let status = self.status();
        self.enabled != Some(false) && (status.is_empty() || status.eq_ignore_ascii_case(UP))
    }

    /// Returns the instance's URI, built from its template or from `scheme://address:port`.
    #[must_use]
    pub fn uri(&self) -> String {
        match &self.uri_spec {
            Some(spec) => spec.build(self),
            None => UriSpec::parse("{scheme}://{address}:{port}").build(self),
        }
    }

    /// Returns the JSON that is stored in the instance's znode.
    #[must_use]
    pub fn to_json(&self) -> String {
        // Serializing strings and numbers cannot fail.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Parses the data of an instance's znode. Returns `None` if it is empty or not an instance.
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
        // Missing and unknown fields are accepted.
        let little = br#"{"name":"a","id":"1","x":{}}"#;
        assert!(ServiceInstance::from_json(little).unwrap().is_up());
        assert!(ServiceInstance::from_json(b"").is_none());
    }
}
