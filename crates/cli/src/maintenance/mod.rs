//! The commands that maintain one server, whose files they find through its `zoo.cfg` or options.

pub mod backup;
pub mod limits;
pub mod purge;
pub mod read_setting;
pub mod restore;
