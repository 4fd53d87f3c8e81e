//! Access control: interned ACLs, authentication and permission checks.

pub(crate) mod table;

pub(crate) mod auth;
pub(crate) mod permission;
