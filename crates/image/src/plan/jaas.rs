//! The accounts of Bitnami's variables or of a mounted JAAS file, and the initial ACLs.

use sasl::Jaas;

use super::catalog::is_key;
use super::context::{Action, Context, GENERATED};
use super::variables::Variables;
use crate::{JAAS_FILE, Result};

pub(super) const CLIENT_SWITCH: &str = "ZOO_ENABLE_AUTH";
pub(super) const QUORUM_SWITCH: &str = "ZOO_ENABLE_QUORUM_AUTH";

/// A user and a password.
type Account<'a> = (&'a str, &'a str);

#[derive(Default)]
pub(super) struct Logins {
    /// The sections of the file to generate.
    sections: String,
    /// The file to use instead.
    pub mounted: Option<String>,
    /// The user of the initial ACLs.
    acl_user: Option<String>,
    /// Why that user cannot log in.
    client_problem: Option<String>,
}

impl Logins {
    pub(super) fn read(context: &Context<'_>, conf_dir: &str) -> Result<Logins> {
        let variables = &context.variables;
        let mut logins = Logins::default();
        let [for_clients, for_quorum] =
            [CLIENT_SWITCH, QUORUM_SWITCH].map(|it| variables.is_on(it));
        let path = format!("{conf_dir}/{JAAS_FILE}");
        if (for_clients || for_quorum)
            && context.host.exists(&path)
            && !is_generated(context, &path)
        {
            return Logins::read_mounted(context, &path);
        }

        if for_clients {
            let accounts = read_accounts(variables, "ZOO_SERVER", CLIENT_SWITCH)?;
            logins.add_accounts("Server", &accounts)?;
            logins.acl_user = variables.get("ZOO_CLIENT_USER").map(String::from);
            logins.client_problem = if logins.acl_user.is_none() {
                Some("ZOO_CLIENT_USER is not set".into())
            } else {
                let login = logins.add_login(variables, "Client", "ZOO_CLIENT", CLIENT_SWITCH)?;
                let problem = "ZOO_CLIENT_USER and ZOO_CLIENT_PASSWORD are not among \
                               ZOO_SERVER_USERS and ZOO_SERVER_PASSWORDS";
                (!accounts.contains(&login)).then(|| problem.into())
            };
        }

        if for_quorum {
            let accounts = read_accounts(variables, "ZOO_QUORUM_SERVER", QUORUM_SWITCH)?;
            logins.add_accounts("QuorumServer", &accounts)?;
            let login = logins.add_login(
                variables,
                "QuorumLearner",
                "ZOO_QUORUM_LEARNER",
                QUORUM_SWITCH,
            )?;
            // Members may have different accounts, so this is not an error.
            if !accounts.contains(&login) {
                context.warn(
                    "ZOO_QUORUM_LEARNER_USER and its password are not among \
                     ZOO_QUORUM_SERVER_USERS; members with these variables refuse each other",
                );
            }
        }

        Ok(logins)
    }

    fn read_mounted(context: &Context<'_>, path: &str) -> Result<Logins> {
        const OVERRIDDEN: &str = "ZOO_SERVER_USERS ZOO_SERVER_PASSWORDS ZOO_CLIENT_PASSWORD \
            ZOO_QUORUM_SERVER_USERS ZOO_QUORUM_SERVER_PASSWORDS ZOO_QUORUM_LEARNER_USER \
            ZOO_QUORUM_LEARNER_PASSWORD";

        let variables = &context.variables;
        let bytes = context.host.read(path).ok_or_else(|| context.unreadable(path))?;
        for name in OVERRIDDEN.split(' ').filter(|name| variables.take(name).is_some()) {
            context.warn(format!("{name} has no effect: {path} exists, and is used as it is"));
        }

        let mut logins = Logins { mounted: Some(path.into()), ..Logins::default() };
        if variables.is_on(CLIENT_SWITCH) {
            let file = parse_jaas(&bytes).map_err(|error| format!("{path}: {error}"))?;
            let option = |section, key: &str| file.section(section)?.option(key);
            let user = variables.take("ZOO_CLIENT_USER").or(option("Client", "username"));
            let user = user.filter(|user| !user.is_empty());
            let unknown = user.filter(|user| option("Server", &format!("user_{user}")).is_none());
            logins.acl_user = user.map(String::from);
            logins.client_problem =
                unknown.map(|user| format!("section Server of {path} has no account {user}"));
        }
        Ok(logins)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sections.is_empty() && self.mounted.is_none()
    }

    fn add_accounts(&mut self, section: &str, accounts: &[Account<'_>]) -> Result {
        let options = accounts.iter().map(|&(user, password)| (format!("user_{user}"), password));
        self.add_section(section, options.collect())
    }

    fn add_login<'a>(
        &mut self,
        variables: &'a Variables<'_>,
        section: &str,
        prefix: &str,
        switch: &str,
    ) -> Result<Account<'a>> {
        let user = variables.require(&format!("{prefix}_USER"), switch)?;
        let password = variables.require(&format!("{prefix}_PASSWORD"), switch)?;
        self.add_section(section, vec![("username".into(), user), ("password".into(), password)])?;
        Ok((user, password))
    }

    fn add_section(&mut self, section: &str, options: Vec<(String, &str)>) -> Result {
        let quote = |text: &str| format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""));
        let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
        self.sections += &format!("{section} {{\n    {module}");
        for (key, value) in options {
            if value.split_once("${").is_some_and(|(_, rest)| rest.contains('}')) {
                return Err(format!(
                    "a password for section {section} has ${{...}}, which a JAAS file cannot hold"
                ));
            }
            let key = if is_key(&key) { key } else { quote(&key) };
            self.sections += &format!("\n    {key}={}", quote(value));
        }
        self.sections += ";\n};\n";
        Ok(())
    }

    /// Puts the file into `dir`, where `zkCli.sh` looks for it. Returns the server's file.
    pub(super) fn write(&self, context: &Context<'_>, dir: &str, conf_dir: &str) -> Option<String> {
        let path = format!("{dir}/{JAAS_FILE}");
        if !self.sections.is_empty() {
            context.write_private(path.clone(), format!("// {GENERATED}\n{}", self.sections));
            return Some(path);
        } else if let Some(target) = self.mounted.clone().filter(|_| dir != conf_dir) {
            context.add(Action::Link { path, target });
        } else if dir != conf_dir && context.host.is_link(&path) || is_generated(context, &path) {
            context.remove(&path);
        }
        self.mounted.clone()
    }

    /// Returns the user of the initial ACLs. Whichever member leads first sets them, so no member
    /// without data may start with an unusable one.
    pub(super) fn select_owner(
        &self,
        context: &Context<'_>,
        data_dir: &str,
    ) -> Result<Option<&str>> {
        let is_new = !context.host.has_data(data_dir);
        let refuse = |problem: &str| Err(format!("cannot set the initial ACLs: {problem}"));
        match (&self.client_problem, &self.acl_user) {
            (Some(problem), _) if is_new => return refuse(problem),
            (Some(problem), _) => {
                context.warn(format!("{problem}; zkCli.sh may be unable to log in"))
            }
            // The JVM flag that names the user is in single quotes.
            (None, Some(user)) if !user.contains('\'') => return Ok(Some(user)),
            _ if !is_new || !context.variables.is_on(CLIENT_SWITCH) => {}
            (None, Some(user)) => return refuse(&format!("the user {user} has an apostrophe")),
            (None, None) => context.warn(format!(
                "the initial ACLs stay open: ZOO_CLIENT_USER is not set, and {} has no username \
                 in section Client",
                self.mounted.as_deref().unwrap_or(JAAS_FILE)
            )),
        }
        Ok(None)
    }
}

/// Parses a JAAS file, and leaves each `${property}` for the server to expand.
pub(crate) fn parse_jaas(bytes: &[u8]) -> Result<Jaas> {
    Jaas::parse(bytes, &|name| Some(format!("${{{name}}}"))).map_err(|error| error.to_string())
}

fn is_generated(context: &Context<'_>, path: &str) -> bool {
    let text = context.host.read_text(path).unwrap_or_default();
    text.split('\n').any(|line| line.strip_prefix("// ") == Some(GENERATED))
}

fn read_accounts<'a>(
    variables: &'a Variables<'_>,
    prefix: &str,
    switch: &str,
) -> Result<Vec<Account<'a>>> {
    let split =
        |list: &'a str| Vec::from_iter(list.split([',', ';', ' ']).filter(|it| !it.is_empty()));
    let users = split(variables.require(&format!("{prefix}_USERS"), switch)?);
    let list = variables.require(&format!("{prefix}_PASSWORDS"), switch)?;

    // Spaces and semicolons separate passwords only if that gives each user one.
    let passwords = match split(list) {
        _ if users.len() == 1 => vec![list],
        passwords if passwords.len() == users.len() => passwords,
        _ => list.split_terminator(',').collect(),
    };

    let count = users.len();
    let found = passwords.len();
    if count == 0 || count != found {
        return Err(format!(
            "{prefix}_USERS has {count} users, but {prefix}_PASSWORDS has {found} passwords"
        ));
    }
    for (index, user) in users.iter().enumerate() {
        if passwords[index].is_empty() {
            return Err(format!("password {} of {prefix}_PASSWORDS is empty", index + 1));
        } else if users[..index].contains(user) {
            return Err(format!("{prefix}_USERS has {user} twice"));
        }
    }

    Ok(users.into_iter().zip(passwords).collect())
}
