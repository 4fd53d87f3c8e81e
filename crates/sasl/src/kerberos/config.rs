//! The settings of krb5.conf that are used, found as Java finds them.

use std::path::{Path, PathBuf};
use std::{env, fs};

use super::codec::ENCTYPES;
use crate::{Error, Properties, Result, bail, read_file};

const SYSTEM_FILE: &str = "/etc/krb5.conf";

/// The most files that are read. It also ends a cycle of includes.
const FILES_MAX: usize = 100;

/// A `key = value` line in `[libdefaults]` or `[domain_realm]`, or in the block of a realm.
struct Setting {
    section: Section,
    key: String,
    value: String,
}

#[derive(Clone, PartialEq, Eq)]
enum Section {
    Defaults,
    Domains,
    Realms,
    /// The block with this index in `Config::realms`.
    Realm(usize),
    Other,
}

/// The merged content of krb5.conf and its includes. Of two values for a key, the first counts.
#[derive(Default)]
pub(crate) struct Config {
    settings: Vec<Setting>,
    realms: Vec<String>,
    files_read: usize,
}

/// An `include` or `includedir` line.
pub(crate) enum Include<'a> {
    File(&'a Path),
    Directory(&'a Path),
}

impl Config {
    /// Reads the file that `java.security.krb5.conf` names, or else the system's, if it exists.
    pub(crate) fn load(properties: Properties<'_>) -> Result<Self> {
        let mut config = Self::default();
        let realm = properties("java.security.krb5.realm");
        let kdcs = properties("java.security.krb5.kdc");
        match (realm, kdcs) {
            (Some(realm), Some(kdcs)) => {
                config.push(Section::Defaults, "default_realm", &realm);
                config.realms.push(realm);
                // Java separates several hosts with colons.
                kdcs.split(':').for_each(|kdc| config.push(Section::Realm(0), "kdc", kdc));
            }
            (None, None) => {}
            _ => bail!("java.security.krb5.realm and java.security.krb5.kdc must be set together"),
        }

        match properties("java.security.krb5.conf") {
            Some(path) => config.include(Include::File(Path::new(&path)))?,
            None if Path::new(SYSTEM_FILE).exists() => {
                config.include(Include::File(Path::new(SYSTEM_FILE)))?;
            }
            None => {}
        }
        Ok(config)
    }

    fn include(&mut self, include: Include<'_>) -> Result<()> {
        let path = match include {
            Include::File(path) => path,
            Include::Directory(path) => {
                return included_files(path)?
                    .iter()
                    .try_for_each(|file| self.include(Include::File(file)));
            }
        };

        self.files_read += 1;
        if self.files_read > FILES_MAX {
            bail!("krb5.conf includes itself, or more than {FILES_MAX} files");
        }

        let text = formats::text::decode_leniently(&read_file(path)?);
        let text = text.map_err(|problem| crate::Error::new(problem).context(path.display()))?;
        self.parse(&text, Self::include)
    }

    /// Adds the settings of one file. Like Java, it skips lines that it does not understand.
    pub(crate) fn parse(
        &mut self,
        text: &str,
        include: fn(&mut Self, Include<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty()).peekable();

        let mut section = Section::Other;
        let mut depth = 0_usize;
        while let Some(line) = lines.next() {
            if line.starts_with(['#', ';']) {
                continue;
            } else if let Some(path) = line.strip_prefix("include ") {
                include(self, Include::File(Path::new(path.trim())))?;
            } else if let Some(path) = line.strip_prefix("includedir ") {
                include(self, Include::Directory(Path::new(path.trim())))?;
            } else if let Some((name, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']'))
            {
                section = Section::named(name);
                depth = 0;
            } else if line.starts_with('}') {
                depth = depth.saturating_sub(1);
                if depth == 0 && matches!(section, Section::Realm(_)) {
                    section = Section::Realms;
                }
            } else if let Some((key, value)) = line.split_once('=') {
                let key = key.trim();
                let value = value.trim();
                if value == "{" || (value.is_empty() && lines.next_if_eq(&"{").is_some()) {
                    depth += 1;
                    section = self.open_block(section, key);
                } else if depth == usize::from(matches!(section, Section::Realm(_))) {
                    self.push(section.clone(), key, value.trim_matches(['"', '\'']));
                }
            }
        }
        Ok(())
    }

    fn open_block(&mut self, section: Section, name: &str) -> Section {
        if section != Section::Realms {
            return section;
        }
        self.realms.push(name.into());
        Section::Realm(self.realms.len() - 1)
    }

    fn push(&mut self, section: Section, key: &str, value: &str) {
        if section != Section::Other {
            self.settings.push(Setting { section, key: key.into(), value: value.into() });
        }
    }

    fn get(&self, section: &Section, key: &str) -> Option<&str> {
        let mut settings = self.settings.iter();
        settings.find(|it| it.section == *section && it.key == key).map(|it| it.value.as_str())
    }

    /// A value of `[libdefaults]`.
    pub(crate) fn default_value(&self, key: &str) -> Option<&str> {
        self.get(&Section::Defaults, key)
    }

    pub(crate) fn default_realm(&self) -> Option<&str> {
        self.default_value("default_realm")
    }

    /// A switch of `[libdefaults]`, if it is set to one of the words that Java knows.
    pub(crate) fn default_switch(&self, key: &str) -> Option<bool> {
        match self.default_value(key)?.to_ascii_lowercase().as_str() {
            "true" | "yes" => Some(true),
            "false" | "no" => Some(false),
            _ => None,
        }
    }

    /// The values of a realm's `kdc` lines. Without any, the KDCs are looked up in DNS.
    pub(crate) fn kdcs(&self, realm: &str) -> Result<Vec<&str>> {
        let in_realm =
            |it: &Setting| matches!(it.section, Section::Realm(n) if self.realms[n] == realm);
        let lines = self.settings.iter().filter(|it| it.key == "kdc" && in_realm(it));
        let kdcs: Vec<&str> = lines.flat_map(|it| it.value.split_whitespace()).collect();

        let uses_dns =
            self.default_switch("dns_lookup_kdc").or(self.default_switch("dns_fallback"));
        if kdcs.is_empty() && uses_dns == Some(false) {
            bail!("krb5.conf names no kdc for realm {realm}, and turns dns_lookup_kdc off");
        }
        Ok(kdcs)
    }

    /// The realm that `[domain_realm]` gives a host or its nearest domain.
    pub(crate) fn realm_of_host(&self, host: &str) -> Option<&str> {
        let domains = host.match_indices('.').flat_map(|(dot, _)| [&host[dot..], &host[dot + 1..]]);
        [host].into_iter().chain(domains).find_map(|name| self.get(&Section::Domains, name))
    }

    /// The tolerated difference between clocks.
    pub(crate) fn clock_skew_seconds(&self) -> Result<u64> {
        let text = self.default_value("clockskew").unwrap_or("300");
        let units = [('s', 1), ('m', 60), ('h', 3600)];
        let with_unit =
            units.iter().find_map(|&(unit, factor)| Some((text.strip_suffix(unit)?, factor)));
        let (number, factor) = with_unit.unwrap_or((text, 1));
        match number.parse::<u32>() {
            Ok(number) => Ok(u64::from(number) * factor),
            Err(_) => bail!("clockskew in krb5.conf is not a duration: {text}"),
        }
    }

    /// The supported encryption types in the list `key`, which defaults to `permitted_enctypes`.
    pub(crate) fn enctypes(&self, key: &str) -> Result<Vec<i32>> {
        let list = self.default_value(key).or_else(|| self.default_value("permitted_enctypes"));
        let mut enctypes = Vec::new();
        for word in list.unwrap_or("default").to_ascii_lowercase().split([' ', '\t', ',']) {
            for enctype in enctypes_named(word.trim_start_matches(['+', '-'])) {
                if word.starts_with('-') {
                    enctypes.retain(|other| other != enctype);
                } else if !enctypes.contains(enctype) {
                    enctypes.push(*enctype);
                }
            }
        }

        if enctypes.is_empty() {
            bail!("{key} in krb5.conf has no AES type, and no other is supported; add aes256-cts");
        }
        Ok(enctypes)
    }
}

impl Section {
    fn named(name: &str) -> Self {
        match name.trim().to_ascii_lowercase().as_str() {
            "libdefaults" => Self::Defaults,
            "domain_realm" => Self::Domains,
            "realms" => Self::Realms,
            _ => Self::Other,
        }
    }
}

fn enctypes_named(name: &str) -> &'static [i32] {
    match name {
        "default" | "aes" => &ENCTYPES,
        "aes128-cts-hmac-sha1-96" | "aes128-cts" | "aes128-sha1" | "17" => &[17],
        "aes256-cts-hmac-sha1-96" | "aes256-cts" | "aes256-sha1" | "18" => &[18],
        "aes128-cts-hmac-sha256-128" | "aes128-sha2" | "19" => &[19],
        "aes256-cts-hmac-sha384-192" | "aes256-sha2" | "20" => &[20],
        _ => &[],
    }
}

/// The files that `includedir` reads, sorted. Other names are left to editors and package managers.
fn included_files(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory)
        .map_err(|error| Error::new(format!("cannot read {}: {error}", directory.display())))?;
    let is_included = |name: &str| {
        name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
            || (name.ends_with(".conf") && !name.starts_with('.'))
    };
    let named =
        entries.flatten().filter(|entry| entry.file_name().to_str().is_some_and(is_included));
    let mut files: Vec<_> = named.map(|entry| entry.path()).filter(|path| path.is_file()).collect();
    files.sort();
    Ok(files)
}

/// The path in the name of a keytab or a ticket cache, which may begin with `FILE:`.
pub(crate) fn file_path(name: &str) -> PathBuf {
    let prefixes = ["FILE:", "WRFILE:", "file:"];
    prefixes.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name).into()
}

/// The name of the ticket cache that `kinit` writes by default.
pub(crate) fn default_ticket_cache() -> String {
    let user = platform::host::user_id();
    env::var("KRB5CCNAME").unwrap_or_else(|_| format!("/tmp/krb5cc_{user}"))
}
