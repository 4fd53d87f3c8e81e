//! MIT credential cache files (versions 3 and 4), as `kinit` writes them.

use std::path::Path;

use super::basics::{Credential, Principal, Reader};
use super::codec::{ENCTYPES, Key, decode};
use crate::{Result, bail, read_file};

/// Returns the ticket-granting ticket in the cache, which may have expired.
pub(crate) fn read(path: &Path) -> Result<Credential> {
    if matches!(path.try_exists(), Ok(false)) {
        bail!(
            "ticket cache {0} does not exist; run kinit -c FILE:{0}, or use a keytab",
            path.display()
        );
    }
    match parse(&read_file(path)?) {
        Some(credential) => Ok(credential),
        None => {
            bail!(
                "{} has no ticket-granting ticket with an AES key; run kinit, and if klist -e \
                   then shows RC4, {}",
                path.display(),
                Key::REMEDY
            )
        }
    }
}

/// Returns the default principal's ticket-granting ticket that ends last.
pub(crate) fn parse(bytes: &[u8]) -> Option<Credential> {
    let mut file = Reader(bytes);
    let version = file.number(2).filter(|version| [0x503, 0x504].contains(version))?;
    if version == 0x504 {
        let _header = file.counted(2)?;
    }
    let owner = principal(&mut file)?;
    let tgs = Principal::tgs(&owner.realm, &owner.realm);
    std::iter::from_fn(|| entry(&mut file, version))
        .flatten()
        .filter(|credential| credential.client == owner && credential.server == tgs)
        .max_by_key(|credential| credential.end)
}

fn principal(file: &mut Reader<'_>) -> Option<Principal> {
    let _name_type = file.take(4)?;
    file.principal(4)
}

/// Reads one entry. The inner value is `None` for a setting or an unsupported key.
fn entry(file: &mut Reader<'_>, version: u32) -> Option<Option<Credential>> {
    let client = principal(file)?;
    let server = principal(file)?;
    let enctype = file.number(2)?.cast_signed();
    if version == 0x503 {
        let _enctype_again = file.take(2)?;
    }
    let key = Key::new(enctype, file.counted(4)?, &ENCTYPES);

    let mut time = || file.number(4).map(u64::from);
    let authenticated = time()?;
    let start = time()?;
    let end = time()?;
    let renew_until = time()?;

    let _flags = file.take(5)?;
    // Addresses, then authorization data.
    for _ in 0..2 {
        for _ in 0..file.number(4)? {
            let _type_and_data = (file.take(2)?, file.counted(4)?);
        }
    }

    let ticket = decode::ticket(file.counted(4)?);
    let _second_ticket = file.counted(4)?;

    let start = start.max(authenticated);
    let usable = key.ok().zip(ticket.ok());
    Some(usable.map(|(key, ticket)| Credential {
        client,
        server,
        ticket,
        key,
        start,
        end,
        renew_until,
    }))
}
