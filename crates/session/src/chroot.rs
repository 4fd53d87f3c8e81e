//! Translation between client paths and server paths.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;

use wire::path::{self, PathError};

/// The subtree that a client treats as its root: the path suffix of a connect string.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chroot(String);

impl Chroot {
    /// Returns the chroot at `path`. `/` is the whole tree.
    ///
    /// # Errors
    /// Returns an error if `path` is invalid.
    pub fn new(path: &str) -> Result<Chroot, PathError> {
        path::validate(path)?;
        Ok(Chroot(path.trim_end_matches('/').into()))
    }

    /// Converts a client path to a server path.
    #[must_use]
    pub fn to_server<'p>(&self, path: &'p str) -> Cow<'p, str> {
        match (self.0.as_str(), path) {
            ("", _) => path.into(),
            (root, "/") => String::from(root).into(),
            (root, _) => format!("{root}{path}").into(),
        }
    }

    /// Returns true if the server path `path` is inside the chroot.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        path.strip_prefix(self.0.as_str())
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Converts a server path to a client path. A path outside the chroot is unchanged.
    #[must_use]
    pub fn to_client<'p>(&self, path: &'p str) -> &'p str {
        match path.strip_prefix(self.0.as_str()) {
            Some("") => "/",
            Some(rest) if rest.starts_with('/') => rest,
            _ => path,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_round_trip() {
        let (all, part) = (Chroot::new("/").unwrap(), Chroot::new("/a/b").unwrap());
        for (chroot, client, server) in
            [(&all, "/", "/"), (&all, "/x", "/x"), (&part, "/", "/a/b"), (&part, "/x", "/a/b/x")]
        {
            assert_eq!(
                (chroot.to_server(client).as_ref(), chroot.to_client(server)),
                (server, client)
            );
        }
        assert_eq!(part.to_client("/a/bc"), "/a/bc");
        assert!(Chroot::new("a").is_err() && Chroot::new("/a/").is_err());
    }
}
