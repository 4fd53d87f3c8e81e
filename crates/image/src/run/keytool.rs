//! The two `keytool` commands with which Bitnami's chart converts PEM files. The stores are PKCS12
//! and PEM whatever their names are; the server detects a store's format.

use std::collections::BTreeMap;
use std::process::{Command, ExitCode};
use std::{fs, io};

use crate::Result;

const OPTIONS: &str = "-srckeystore -srcstoretype -srcstorepass -destkeystore -deststorepass \
    -file -keystore -storepass -alias";

pub(super) fn run(words: &[String]) -> ExitCode {
    let Err(error) = convert(words) else { return ExitCode::SUCCESS };
    eprintln!(
        "keytool: {error}\nThis is not Java's keytool. It can only copy a PKCS12 store, and add a \
         trusted certificate."
    );
    ExitCode::FAILURE
}

fn convert(words: &[String]) -> Result {
    let mut words = words.iter().map(String::as_str);
    let command = words.next();
    let mut options = BTreeMap::new();
    while let Some(name) = words.next() {
        if OPTIONS.split(' ').any(|it| it == name) {
            options.insert(name, words.next().ok_or_else(|| format!("{name} needs a value"))?);
        } else if !["-noprompt", "-trustcacerts"].contains(&name) {
            return Err("unsupported option".into());
        }
    }

    let get = |name: &str| options.get(name).copied().ok_or_else(|| format!("give {name}"));
    let (target, content) = match command {
        Some("-importkeystore") => {
            let source = get("-srckeystore")?;
            let password = get("-srcstorepass").unwrap_or_default();
            if password != get("-deststorepass").unwrap_or_default() {
                return Err("both stores must have the same password".into());
            }

            let check = ["pkcs12", "-in", source, "-passin", "env:PASSWORD", "-noout"];
            let store = openssl(&check, password).and_then(|_| fs::read(source).ok());
            (get("-destkeystore")?, store.ok_or_else(|| format!("cannot read {source} as PKCS12"))?)
        }
        Some("-import" | "-importcert") => {
            let source = get("-file")?;
            let target = get("-keystore")?;
            let store = fs::read(target).unwrap_or_default();
            if !store.is_empty() && !String::from_utf8_lossy(&store).contains("-BEGIN CERTIFICATE")
            {
                return Err(format!("{target} exists, and is not a PEM file"));
            }

            let added = openssl(&["x509", "-in", source], "");
            let added = added.ok_or_else(|| format!("cannot read a certificate from {source}"))?;
            (target, [store, added].concat())
        }
        _ => return Err("unsupported command".into()),
    };

    fs::write(target, content).map_err(|error| format!("cannot write {target}: {error}"))
}

fn openssl(arguments: &[&str], password: &str) -> Option<Vec<u8>> {
    let mut command = Command::new("openssl");
    let output = command.args(arguments).env("PASSWORD", password).stderr(io::stderr()).output();
    output.ok().filter(|it| it.status.success()).map(|it| it.stdout)
}
