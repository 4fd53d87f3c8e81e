//! The lines of a generated `zoo.cfg`.

use formats::properties::escape;

use super::context::GENERATED;
use crate::zoo_cfg::ZooCfg;

pub(super) struct Setting {
    pub key: String,
    /// The value as the file spells it.
    pub value: String,
    /// The variable that it comes from. It is empty for a default.
    pub origin: String,
}

impl Setting {
    fn line(&self) -> String {
        format!("{}={}\n", self.key, self.value)
    }

    pub(super) fn is_in(&self, file: &ZooCfg) -> bool {
        ZooCfg::parse(self.line().as_bytes()).get(&self.key) == file.get(&self.key)
    }

    fn is_membership(&self) -> bool {
        let prefixes = ["server.", "group", "weight", "peerType", "dynamicConfigFile"];
        prefixes.iter().any(|prefix| self.key.starts_with(prefix))
    }
}

/// Each key once, in the order of first use. A later value replaces an earlier one.
#[derive(Default)]
pub(super) struct Settings(Vec<Setting>);

impl Settings {
    pub(super) fn put(&mut self, key: &str, value: &str, origin: &str) {
        self.put_escaped(key, &escape(value), origin);
    }

    pub(super) fn put_escaped(&mut self, key: &str, value: &str, origin: &str) {
        let setting = Setting { key: key.into(), value: value.into(), origin: origin.into() };
        match self.0.iter_mut().find(|it| it.key == key) {
            Some(earlier) => *earlier = setting,
            None => self.0.push(setting),
        }
    }

    /// Sets a key that has no value yet. An empty default leaves the key out.
    pub(super) fn put_default(&mut self, key: &str, value: &str) {
        if self.get(key).is_none() && !value.is_empty() {
            self.put(key, value, "");
        }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Setting> {
        self.iter().find(|it| it.key == key)
    }

    pub(super) fn value(&self, key: &str) -> Option<&str> {
        self.get(key).map(|it| it.value.as_str())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Setting> {
        self.0.iter()
    }

    /// Returns the file. A dynamic configuration file takes the place of the members.
    pub(super) fn render(&self, dynamic_file: Option<&str>) -> String {
        let kept = self.iter().filter(|it| dynamic_file.is_none() || !it.is_membership());
        let dynamic = dynamic_file.map(|path| format!("dynamicConfigFile={}\n", escape(path)));
        format!("# {GENERATED}\n{}", kept.map(Setting::line).chain(dynamic).collect::<String>())
    }
}

/// True if a value ends with a backslash that would join the next line to it.
pub(super) fn continues_line(value: &str) -> bool {
    (value.len() - value.trim_end_matches('\\').len()) % 2 == 1
}
