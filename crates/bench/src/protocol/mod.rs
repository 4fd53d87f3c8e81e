//! A minimal ZooKeeper client, independent of the `wire` crate and of the client library.

pub(crate) mod frame;

pub(crate) mod decoder;
pub(crate) mod encoder;
pub(crate) mod read_buffer;
pub(crate) mod security;
pub(crate) mod target;

pub(crate) mod connection;

pub(crate) mod blocking_session;
