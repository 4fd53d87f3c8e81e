//! JAAS login configuration files, as the JDK's `ConfigFile` reads them.
//!
//! Errors name a line and never quote the file, because any token may be part of a password.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Peekable;
use std::path::Path;
use std::str::Chars;

use formats::text::decode_leniently;

use crate::properties::{is_predefined, platform_property};
use crate::{Error, Mechanism, Properties, Result, bail, read_file};

const KERBEROS_MODULE: &str = "Krb5LoginModule";

/// A parsed JAAS file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Jaas {
    sections: BTreeMap<String, Section>,
}

/// One section of a JAAS file: the credentials of one login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Section {
    modules: Vec<Module>,
    /// A property in its values that only a JVM knows. The other sections are usable without it.
    missing_property: Option<String>,
}

/// A login module and its options.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Module {
    class: String,
    options: BTreeMap<String, String>,
}

impl fmt::Debug for Module {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Module").field("class", &self.class).finish_non_exhaustive()
    }
}

impl Module {
    pub(crate) fn option(&self, key: &str) -> Option<&str> {
        self.options.get(key).map(String::as_str)
    }
}

impl Jaas {
    /// The property that names the JAAS file.
    pub const PROPERTY: &str = "java.security.auth.login.config";

    /// Reads the file that [`Self::PROPERTY`] names. Returns `None` if the property is not set.
    pub fn from_properties(properties: Properties<'_>) -> Result<Option<Self>> {
        let Some(value) = properties(Self::PROPERTY) else { return Ok(None) };
        let mut missing = None;
        let value = expand(&value, properties, &mut missing)?;
        check_not_missing(missing.as_deref())?;
        // A leading `=` tells Java to read no other file. The value may also be a URL.
        let location = value.strip_prefix('=').unwrap_or(&value);
        let path = location.strip_prefix("file:").unwrap_or(location);
        Self::load(Path::new(path), properties).map(Some)
    }

    /// Reads a file. `properties` supplies the values of `${name}`.
    pub fn load(path: &Path, properties: Properties<'_>) -> Result<Self> {
        let bytes = read_file(path)?;
        Self::parse(&bytes, properties)
            .map_err(|error| error.context(format_args!("JAAS file {}", path.display())))
    }

    /// Parses the content of a file. `properties` supplies the values of `${name}`.
    pub fn parse(bytes: &[u8], properties: Properties<'_>) -> Result<Self> {
        // Java makes a byte order mark part of the first section's name, which turns SASL off.
        let text = decode_leniently(bytes).map_err(Error::new)?;
        let mut parser =
            Parser { chars: text.chars().peekable(), line: 1, properties, missing_property: None };
        parser.file().map_err(|error| error.context(format_args!("line {}", parser.line)))
    }

    /// Returns the section with this exact name. An empty section counts as absent.
    pub fn section(&self, name: &str) -> Option<&Section> {
        self.sections.get(name).filter(|section| !section.modules.is_empty())
    }

    /// Says why [`Self::section`] has not found `name`.
    pub fn describe_missing(&self, name: &str) -> String {
        let cause = match self.sections.get(name) {
            Some(_) => " with a login module",
            None if self.sections.is_empty() => " (it is empty, or has only comments)",
            None => "",
        };
        format!("the JAAS file has no section {name}{cause}")
    }
}

impl Section {
    /// A client's section for DIGEST-MD5.
    pub fn password(user: &str, password: &str) -> Self {
        Self::single("DigestLoginModule", &[("username", user), ("password", password)])
    }

    /// A section for Kerberos with a keytab.
    pub fn keytab(principal: &str, keytab: &Path) -> Self {
        let keytab = keytab.to_string_lossy();
        let options = [("useKeyTab", "true"), ("keyTab", &keytab), ("principal", principal)];
        Self::single(KERBEROS_MODULE, &options)
    }

    /// A client's section for Kerberos with the tickets of `kinit`. The default cache is
    /// `$KRB5CCNAME`, or else `/tmp/krb5cc_UID`.
    pub fn ticket_cache(cache: Option<&Path>) -> Self {
        let cache = cache.map(Path::to_string_lossy);
        let mut options = vec![("useTicketCache", "true")];
        options.extend(cache.as_deref().map(|cache| ("ticketCache", cache)));
        Self::single(KERBEROS_MODULE, &options)
    }

    fn single(class: &str, options: &[(&str, &str)]) -> Self {
        let options = options.iter().map(|&(key, value)| (key.into(), value.into())).collect();
        Self { modules: vec![Module { class: class.into(), options }], missing_property: None }
    }

    /// Kerberos if the section has a `Krb5LoginModule`, and DIGEST-MD5 otherwise.
    pub fn mechanism(&self) -> Mechanism {
        if self.kerberos_module().is_some() { Mechanism::Kerberos } else { Mechanism::DigestMd5 }
    }

    /// The Kerberos principal that the section names, if any.
    pub fn principal(&self) -> Option<&str> {
        self.kerberos_module()?.option("principal")
    }

    /// Fails if a value could not be expanded.
    pub(crate) fn check_complete(&self) -> Result<()> {
        check_not_missing(self.missing_property.as_deref())
    }

    pub(crate) fn kerberos_module(&self) -> Option<&Module> {
        self.modules.iter().find(|module| module.class.ends_with(KERBEROS_MODULE))
    }

    /// The first value of an option in any module.
    pub fn option(&self, key: &str) -> Option<&str> {
        self.modules.iter().find_map(|module| module.option(key))
    }

    /// The passwords from the `user_NAME` options of all modules, by name.
    pub(crate) fn users(&self) -> BTreeMap<String, String> {
        let options = self.modules.iter().flat_map(|module| &module.options);
        options
            .filter_map(|(key, value)| Some((key.strip_prefix("user_")?.into(), value.clone())))
            .collect()
    }
}

/// Replaces each `${name}`. Like Java, it keeps `${{name}}` and an unclosed `${`. A name that only a
/// JVM knows is stored in `missing`.
fn expand(
    mut value: &str,
    properties: Properties<'_>,
    missing: &mut Option<String>,
) -> Result<String> {
    let mut expanded = String::new();
    while let Some((before, after)) = value.split_once("${") {
        let Some((name, rest)) = after.split_once('}') else { break };
        expanded += before;
        match name {
            "/" => expanded.push(std::path::MAIN_SEPARATOR),
            _ if name.starts_with('{') => expanded.extend(["${", name, "}"]),
            _ => match properties(name).or_else(|| platform_property(name)) {
                Some(property) => expanded += &property,
                None if is_predefined(name) => *missing = Some(name.to_owned()),
                None => bail!("a value refers to a system property that is not set"),
            },
        }
        value = rest;
    }
    Ok(expanded + value)
}

fn check_not_missing(property: Option<&str>) -> Result<()> {
    let Some(name) = property else { return Ok(()) };
    bail!("${{{name}}} has no value without a JVM; set it with -D{name}=VALUE")
}

struct Parser<'a> {
    chars: Peekable<Chars<'a>>,
    line: usize,
    properties: Properties<'a>,
    /// Becomes the field of the current section.
    missing_property: Option<String>,
}

impl Parser<'_> {
    fn file(&mut self) -> Result<Jaas> {
        let mut sections = BTreeMap::new();
        while self.peek()?.is_some() {
            let name = self.text("a section name")?;
            self.expect('{')?;
            let mut modules = Vec::new();
            while !self.accept('}')? {
                modules.push(self.module()?);
            }
            self.expect(';')?;

            let missing_property = self.missing_property.take();
            if sections.insert(name, Section { modules, missing_property }).is_some() {
                bail!("an earlier section has the same name");
            }
        }
        Ok(Jaas { sections })
    }

    fn module(&mut self) -> Result<Module> {
        const FLAGS: &str = "required, requisite, sufficient or optional";

        let class = self.text("a login module class or `}`")?;
        let flag = self.text(FLAGS)?.to_ascii_lowercase();
        if !["required", "requisite", "sufficient", "optional"].contains(&flag.as_str()) {
            bail!("expected {FLAGS}");
        }

        let mut options = BTreeMap::new();
        while !self.accept(';')? {
            let key = self.text("an option or `;`")?;
            self.expect('=')?;
            let value = self.text("a value in double quotes")?;
            options.insert(key, expand(&value, self.properties, &mut self.missing_property)?);
        }
        Ok(Module { class, options })
    }

    fn advance(&mut self) -> Option<char> {
        self.chars.next().inspect(|&c| self.line += usize::from(c == '\n'))
    }

    /// Skips white space and comments, and returns the next character.
    fn peek(&mut self) -> Result<Option<char>> {
        loop {
            match self.chars.peek().copied() {
                Some(c) if c <= ' ' => _ = self.advance(),
                Some('/') => self.comment()?,
                next => return Ok(next),
            }
        }
    }

    fn comment(&mut self) -> Result<()> {
        self.advance();
        match self.advance() {
            Some('/') => while self.chars.next_if(|&c| c != '\n' && c != '\r').is_some() {},
            Some('*') => {
                while let Some(c) = self.advance() {
                    if c == '*' && self.chars.next_if_eq(&'/').is_some() {
                        break;
                    }
                }
            }
            _ => bail!("unexpected `/`; a path needs double quotes"),
        }
        Ok(())
    }

    fn accept(&mut self, symbol: char) -> Result<bool> {
        Ok(self.peek()? == Some(symbol) && self.advance().is_some())
    }

    fn expect(&mut self, symbol: char) -> Result<()> {
        self.accept(symbol)?.then_some(()).ok_or_else(|| Error::new(format!("expected `{symbol}`")))
    }

    /// Reads a word or a quoted string.
    fn text(&mut self, expected: &str) -> Result<String> {
        let starts_word = |c: char| c.is_ascii_alphabetic() || "_$*".contains(c) || c >= '\u{a0}';
        let in_word = |&c: &char| starts_word(c) || c.is_ascii_digit() || c == '.' || c == '-';
        if self.accept('"')? {
            return Ok(self.string());
        }
        if !self.peek()?.is_some_and(starts_word) {
            bail!("expected {expected}");
        }
        Ok(std::iter::from_fn(|| self.chars.next_if(in_word)).collect())
    }

    /// Reads the rest of a string, which ends at a quote or at the end of the line.
    fn string(&mut self) -> String {
        let mut string = String::new();
        loop {
            match self.chars.next_if(|&c| c != '\n' && c != '\r') {
                None | Some('"') => return string,
                Some('\\') => string.extend(self.escape()),
                Some(c) => string.push(c),
            }
        }
    }

    fn escape(&mut self) -> Option<char> {
        Some(match self.advance()? {
            first @ '0'..='7' => {
                let more = std::iter::from_fn(|| self.chars.next_if(|c| c.is_digit(8)));
                let digits =
                    std::iter::once(first).chain(more.take(if first < '4' { 2 } else { 1 }));
                char::from_u32(digits.filter_map(|c| c.to_digit(8)).fold(0, |n, d| n * 8 + d))?
            }
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            other => other,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Jaas> {
        Jaas::parse(text.as_bytes(), &|name| (name == "home").then(|| "/srv".into()))
    }

    #[test]
    fn values_are_read_as_java_reads_them() {
        for (written, value) in [
            ("word-1.x", "word-1.x"),
            ("Jürgen", "Jürgen"),
            ("/* a * b */ // c\n x", "x"),
            (r#""a // b /* c""#, "a // b /* c"),
            (r#""\"\\\t\101\477\q""#, "\"\\\tA'7q"),
            ("\"unclosed\n", "unclosed"),
            (
                r#""${home}${/}x${{y}}${z""#,
                &"/srv|x${{y}}${z".replace('|', std::path::MAIN_SEPARATOR_STR),
            ),
            ("first k=last", "last"),
        ] {
            let jaas = parse(&format!("S {{ a.B REQUIRED k={written}; }};")).unwrap();
            assert_eq!(jaas.section("S").unwrap().option("k"), Some(value), "{written}");
        }
    }

    #[test]
    fn a_byte_order_mark_does_not_hide_the_first_section() {
        assert!(parse("\u{feff}S { B required; };\r\n").unwrap().section("S").is_some());
    }

    #[test]
    fn utf16_is_read_only_with_a_byte_order_mark() {
        let text = "// accounts\r\nS { B required k=\"é\"; };\r\n";
        let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        assert_eq!(Jaas::parse(&[b"\xff\xfe", &wide[..]].concat(), &|_| None), parse(text));

        let error = Jaas::parse(&wide, &|_| None).unwrap_err().to_string();
        assert!(error.contains("UTF-16 without a byte order mark"), "{error}");
    }

    #[test]
    fn errors_name_the_line_and_no_content() {
        for options in [
            "k=1secret;",
            "k=a@secret;",
            "k=/secret;",
            "k='secret';",
            "k=secret, l=b;",
            "k=secret",
            "k=\"${secret}\";",
            "# secret\n;",
            "k=secret; }; S { B required;",
            "; B secret;",
        ] {
            let error = parse(&format!("S {{\n B required {options} }};")).unwrap_err().to_string();
            assert!(error.starts_with("line 2: ") && !error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn sections_select_users_and_mechanism() {
        let jaas = parse(
            "Empty {}; Server { A required user_a=secret; B optional user_b=y other=z; };
             Client { com.sun.security.auth.module.Krb5LoginModule required; };",
        )
        .unwrap();
        assert_eq!((jaas.section("Empty"), jaas.section("server")), (None, None));
        let server = jaas.section("Server").unwrap();
        assert_eq!(server.users().into_keys().collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(server.mechanism(), Mechanism::DigestMd5);
        assert_eq!(jaas.section("Client").unwrap().mechanism(), Mechanism::Kerberos);
        assert!(!format!("{jaas:?}").contains("secret"));
    }

    #[test]
    fn a_property_that_only_a_jvm_has_fails_only_its_section() {
        let text = r#"A { B required user_a="${java.version}"; }; C { B required user_a=b; };"#;
        let jaas = parse(text).unwrap();
        let login = |name| {
            crate::ServerLogin::new(jaas.section(name).unwrap(), crate::Service::Client, &|_| None)
        };
        assert!(login("A").unwrap_err().to_string().contains("-Djava.version="));
        assert!(login("C").is_ok());
    }
}
