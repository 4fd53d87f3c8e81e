//! Access control: interned ACLs, authentication and permission checks.

mod distinguished_name;
pub(crate) mod table;

pub(crate) mod auth;
pub(crate) mod permission;
