//! Translates the `ZOO_` variables into settings. Each works with the defaults of every image.

use formats::server_line::parse_peer;

use super::catalog::{SECURITY_SWITCHES, is_key, parse_digits};
use super::confluent::FLAG_VARIABLES;
use super::context::Context;
use super::defaults::{Image, take_either};
use super::layout::Layout;
use super::settings::{Setting, Settings, continues_line};
use crate::Result;

const LOOPBACK: &str = "127.0.0.1";

/// A key, its variable, and its defaults in the order of [`Image::pick`].
const BASICS: [(&str, &str, [&str; 3]); 14] = [
    ("tickTime", "ZOO_TICK_TIME", ["2000", "2000", "3000"]),
    ("initLimit", "ZOO_INIT_LIMIT", ["5", "10", "10"]),
    ("syncLimit", "ZOO_SYNC_LIMIT", ["2", "5", "5"]),
    ("maxClientCnxns", "ZOO_MAX_CLIENT_CNXNS", ["60", "60", "60"]),
    ("maxCnxns", "ZOO_MAX_CNXNS", ["", "0", ""]),
    ("maxSessionTimeout", "ZOO_MAX_SESSION_TIMEOUT", ["", "40000", ""]),
    ("preAllocSize", "ZOO_PRE_ALLOC_SIZE", ["", "65536", ""]),
    ("snapCount", "ZOO_SNAPCOUNT", ["", "", ""]),
    ("4lw.commands.whitelist", "ZOO_4LW_COMMANDS_WHITELIST", ["", "srvr, mntr", ""]),
    ("standaloneEnabled", "ZOO_STANDALONE_ENABLED", ["true", "", ""]),
    ("reconfigEnabled", "ZOO_RECONFIG_ENABLED", ["", "false", ""]),
    ("quorumListenOnAllIPs", "ZOO_LISTEN_ALLIPS_ENABLED", ["", "false", ""]),
    ("peerType", "ZOO_PEER_TYPE", ["", "", ""]),
    ("clientPort", "ZOO_PORT_NUMBER", ["", "2181", ""]),
];

/// The four-letter words that ZooKeeper 3.4 answers by default.
pub(super) const WORDS_OF_3_4: &str =
    "conf,cons,crst,dump,envi,gtmk,isro,mntr,ruok,srst,srvr,stat,stmk,wchs";

pub(super) struct Translator<'a> {
    pub context: &'a Context<'a>,
    pub layout: &'a Layout,
    pub settings: Settings,
}

impl Translator<'_> {
    fn image(&self) -> Image {
        self.layout.defaults.image
    }

    pub(super) fn map(&mut self, key: &str, name: &str, default: &str) {
        match self.context.variables.take(name) {
            Some(value) => self.settings.put(key, value, name),
            None => self.settings.put_default(key, default),
        }
    }

    pub(super) fn map_either(&mut self, key: &str, names: [&'static str; 2], default: &str) {
        match take_either(self.context, self.image(), names) {
            Some((name, value)) => self.settings.put(key, value, name),
            None => self.settings.put_default(key, default),
        }
    }

    /// Returns the flags that the start script passes to the server.
    pub(super) fn jvm_flags(&self) -> String {
        let confluent = if self.layout.reads_confluent { &FLAG_VARIABLES[..] } else { &[] };
        self.context.variables.join(&[&["JVMFLAGS", "SERVER_JVMFLAGS"], confluent].concat())
    }

    /// True if the JVM flags set a property with this prefix, which `zoo.cfg` would override.
    fn has_property(&self, prefix: &str) -> bool {
        let names = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"];
        let flags = self.jvm_flags() + &self.context.variables.join(&names);
        flags.contains(&format!("-Dzookeeper.{prefix}"))
    }

    pub(super) fn translate_basics(&mut self) {
        let Layout { data_dir, log_dir, .. } = self.layout;
        self.settings.put_default("dataDir", data_dir);
        if log_dir != data_dir {
            self.settings.put_default("dataLogDir", log_dir);
        }

        let is_found = !self.context.variables.has("ZOO_DATA_DIR");
        if is_found && self.context.wurstmeister_dirs("data").contains(data_dir) {
            self.settings.put_default("autopurge.purgeInterval", "1");
            if !self.has_property("4lw.") {
                self.settings.put_default("4lw.commands.whitelist", WORDS_OF_3_4);
            }
        }

        for (key, name, defaults) in BASICS {
            self.map(key, name, self.image().pick(defaults));
        }
        let count = ["ZOO_AUTOPURGE_SNAPRETAINCOUNT", "ZOO_AUTOPURGE_RETAIN_COUNT"];
        self.map_either("autopurge.snapRetainCount", count, "3");
        let interval = ["ZOO_AUTOPURGE_PURGEINTERVAL", "ZOO_AUTOPURGE_INTERVAL"];
        self.map_either("autopurge.purgeInterval", interval, "0");
    }

    pub(super) fn translate_http(&mut self) {
        let variables = &self.context.variables;
        let image = self.image();
        let [address, port] = ["ZOO_ADMIN_SERVER_ADDRESS", "ZOO_ADMIN_SERVER_PORT_NUMBER"];
        // Bitnami's older charts set only the port.
        let default = match variables.first(&[address, port]) {
            Some(_) => "true",
            None => image.pick(["true", "false", ""]),
        };
        let switches = ["ZOO_ADMINSERVER_ENABLED", "ZOO_ENABLE_ADMIN_SERVER"];
        self.map_either("admin.enableServer", switches, default);

        if self.settings.value("admin.enableServer") == Some("true") {
            // It has no login, and the security variables come from an image that hides it.
            let is_hidden =
                image == Image::Bitnami || variables.first(&SECURITY_SWITCHES).is_some();
            self.map("admin.serverAddress", address, if is_hidden { LOOPBACK } else { "" });
            self.map("admin.serverPort", port, image.pick(["", "8080", ""]));
        }

        let switch = "ZOO_ENABLE_PROMETHEUS_METRICS";
        if variables.is_on(switch) {
            let class = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
            self.settings.put("metricsProvider.className", class, switch);
            self.map("metricsProvider.httpPort", "ZOO_PROMETHEUS_METRICS_PORT_NUMBER", "7000");
            self.settings.put_default("metricsProvider.exportJvmInfo", "true");
        }
    }

    /// Each word of the variable is a line, in the syntax of `zoo.cfg`.
    fn put_words(&mut self, name: &str) -> Result {
        let words = self.context.variables.take(name).unwrap_or_default().split_ascii_whitespace();
        for (number, word) in (1..).zip(words) {
            let pair = word.split_once('=').filter(|(key, it)| is_key(key) && !continues_line(it));
            let Some((key, value)) = pair else {
                return Err(format!(
                    "word {number} of {name} is not KEY=VALUE; white space separates the settings"
                ));
            };
            if name == "ZOO_SERVERS" && self.settings.get(key).is_some_and(|it| it.origin == name) {
                return Err(format!("{name} has {key} twice"));
            }
            self.settings.put_escaped(key, value, name);
        }
        Ok(())
    }

    /// `ZOO_SERVERS` has lines of `zoo.cfg`, or Bitnami's list of addresses.
    pub(super) fn translate_servers(&mut self, own_id: &str) -> Result {
        let name = "ZOO_SERVERS";
        let servers = self.context.variables.take(name).unwrap_or_default();
        if servers.contains('=') {
            return self.put_words(name);
        }

        let port = self.settings.value("clientPort").unwrap_or("2181").to_owned();
        let entries: Vec<_> = servers.split([' ', ',', ';']).filter(|it| !it.is_empty()).collect();
        let is_member = entries.len() > 1
            || entries.len() == 1 && self.settings.value("standaloneEnabled") == Some("false");
        for (position, entry) in (1..).zip(entries) {
            let with_id =
                entry.rsplit_once("::").and_then(|(it, id)| Some((it, parse_digits(id)?)));
            let (address, id) = with_id.unwrap_or((entry, position));
            let key = format!("server.{id}");

            if parse_peer(address, |host| !host.is_empty()).is_err() {
                return Err(format!(
                    "{name} has '{entry}'; write HOST:2888:3888[:observer][::ID], or \
                     server.ID=HOST:2888:3888;2181 for every member"
                ));
            } else if self.settings.get(&key).is_some() {
                return Err(format!("{name} has {key} twice"));
            } else if is_member {
                self.settings.put(&key, &format!("{address};{port}"), name);
            }
        }

        if self.image() == Image::Official && !is_member {
            let line = format!("localhost:2888:3888;{port}");
            self.settings.put_default(&format!("server.{own_id}"), &line);
        }
        Ok(())
    }

    /// `ZOO_CFG_EXTRA` and `ZOO_CFG_key` override the other variables.
    pub(super) fn translate_overrides(&mut self) -> Result {
        let variables = &self.context.variables;
        self.put_words("ZOO_CFG_EXTRA")?;

        for name in variables.names() {
            let key = name.strip_prefix("ZOO_CFG_").filter(|key| is_key(key) && *key != "EXTRA");
            let Some(key) = key.map(|key| key.replace('_', ".")) else { continue };
            let value = variables.take(name).unwrap_or_default();
            if let Some(other) = self.settings.get(&key)
                && other.origin.starts_with("ZOO_CFG_")
                && other.value != value
            {
                return Err(format!(
                    "{} and {name} both set {key}; set it only once",
                    other.origin
                ));
            }
            self.settings.put(&key, value, name);
        }
        Ok(())
    }

    /// Adds the client port and the admin port, unless a variable has decided on them.
    pub(super) fn add_default_ports(&mut self) {
        let is_confluent = self.image() == Image::Confluent;
        let decides_client_port = |it: &Setting| match it.key.as_str() {
            "clientPort" | "dynamicConfigFile" => true,
            "secureClientPort" => is_confluent || it.origin.starts_with("ZOO_CFG_"),
            key => key.starts_with("server.") && it.value.contains(';'),
        };
        if !self.settings.iter().any(decides_client_port) {
            self.settings.put_default("clientPort", "2181");
        }

        // Health checks rely on the admin server of Confluent's image and of Bitnami's older ones.
        let decides_admin_port = |it: &Setting| {
            it.key.starts_with("admin.") && !it.origin.is_empty()
                || it.value.split([':', ';']).any(|port| port == "8080")
        };
        if self.image() != Image::Official
            && !self.settings.iter().any(decides_admin_port)
            && !self.has_property("admin.")
        {
            self.settings.put("admin.enableServer", "true", "");
            self.settings.put_default("admin.serverAddress", LOOPBACK);
        }
    }
}
