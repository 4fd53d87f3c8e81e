//! The archive of `rookeeper backup`, which `docs/reference/backup-format.md` defines.

mod container;
mod input;
mod installation;
mod manifest;
mod synced;

pub(super) use container::ArchiveWriter;
pub(crate) use container::{ArchiveReader, DATA_PREFIX, damaged};
pub(crate) use input::read_ensemble_file;
pub use input::{Input, decompress, open, open_raw};
pub use installation::{Installation, Members};
pub use manifest::{FORMAT, HexZxid, Manifest, parse_time, parse_zxid, show_time};
pub use synced::Synced;
