//! The content of a store, and its reload when the file or its password changes.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use aws_lc_rs::digest::{SHA256, digest};
use formats::text::decode_lossy;

use crate::{Error, Password, Side, StoreFile, store};

type Parse<T> = fn(&[u8], &str) -> Result<T, String>;

/// The stores of one kind for both sides of a handshake, which usually are the same store.
pub(crate) struct Stores<T> {
    server: Reloadable<T>,
    /// `None` if the dialing side uses `server`, so that a shared file is read and reported once.
    client: Option<Reloadable<T>>,
}

impl<T: Default> Stores<T> {
    /// Reads the file of each side.
    pub(crate) fn load(
        server: Option<&StoreFile>,
        client: Option<&StoreFile>,
        parse: Parse<T>,
    ) -> Result<Self, Error> {
        let load = |file: Option<&StoreFile>| Reloadable::load(file.cloned(), parse);
        Ok(Self {
            server: load(server)?,
            client: (client != server).then(|| load(client)).transpose()?,
        })
    }

    pub(crate) fn current(&self, side: Side) -> Arc<T> {
        let own = self.client.as_ref().filter(|_| side == Side::Client);
        lock(&own.unwrap_or(&self.server).current).clone()
    }

    /// Returns an outcome for each store that has changed.
    pub(crate) fn reload(&self) -> impl Iterator<Item = Result<PathBuf, Error>> {
        self.all().filter_map(Reloadable::reload)
    }

    /// Why the files that were read last are not in use.
    pub(crate) fn failures(&self) -> impl Iterator<Item = Error> {
        self.all().filter_map(|store| lock(&store.failure).clone())
    }

    fn all(&self) -> impl Iterator<Item = &Reloadable<T>> {
        [&self.server].into_iter().chain(&self.client)
    }
}

/// The last good content of a store. It is empty if no file is set.
struct Reloadable<T> {
    file: Option<StoreFile>,
    parse: Parse<T>,
    current: Mutex<Arc<T>>,
    /// A hash of what the last attempt read, or why it could not read.
    last_read: Mutex<Result<Vec<u8>, Error>>,
    /// Why the last attempt has failed, if it has.
    failure: Mutex<Option<Error>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<T: Default> Reloadable<T> {
    fn load(file: Option<StoreFile>, parse: Parse<T>) -> Result<Self, Error> {
        let last_read = Mutex::new(Ok(Vec::new()));
        let store =
            Self { file, parse, current: Mutex::default(), last_read, failure: Mutex::default() };
        store.reload().transpose()?;
        Ok(store)
    }

    /// Returns `None` if nothing has changed.
    fn reload(&self) -> Option<Result<PathBuf, Error>> {
        let file = self.file.as_ref()?;
        let mut last_read = lock(&self.last_read);

        let read = read(file);
        let hash = read.as_ref().map_err(Error::clone).map(|(bytes, password)| {
            [digest(&SHA256, bytes).as_ref(), digest(&SHA256, password).as_ref()].concat()
        });
        if *last_read == hash {
            return None;
        }
        *last_read = hash;

        let outcome = read.and_then(|(bytes, password)| {
            // The exact text comes first, because a store may have been made with it.
            let exact = String::from_utf8_lossy(&password);
            let exact = match file.password {
                Password::File(_) => exact.strip_suffix('\n').unwrap_or(&exact),
                Password::Text(_) => &exact,
            };

            let parsed = (self.parse)(&bytes, exact).or_else(|problem| {
                let text = decode_lossy(&password);
                let bare = text.trim_end_matches(['\r', '\n']);
                match file.password {
                    Password::File(_) if bare != exact => (self.parse)(&bytes, bare),
                    _ => Err(problem),
                }
            });

            let parsed = parsed.map_err(|problem| error(file, "location", &file.path, problem))?;
            *lock(&self.current) = Arc::new(parsed);
            Ok(file.path.clone())
        });

        *lock(&self.failure) = outcome.as_ref().err().cloned();
        Some(outcome)
    }
}

/// Returns the content of a store, and its password.
fn read(file: &StoreFile) -> Result<(Vec<u8>, Vec<u8>), Error> {
    let read = |name, path: &Path| {
        store::read_file(path).map_err(|cause| {
            error(file, name, path, format!("{cause}; check the path and its permissions"))
        })
    };

    let password = match &file.password {
        Password::Text(text) => text.clone().into_bytes(),
        Password::File(path) => read("passwordPath", path)?,
    };
    Ok((read("location", &file.path)?, password))
}

fn error(file: &StoreFile, name: &str, path: &Path, problem: String) -> Error {
    Error::File { key: format!("{}.{name}", file.key), path: path.into(), problem }
}
