//! The subcommands for subtrees. The shell runs most of them too.

mod acl;
mod cleanup;
pub(crate) mod context;
pub(crate) mod copy;
pub(crate) mod diff;
mod du;
pub(crate) mod export;
mod export_file;
pub(crate) mod find;
pub(crate) mod import;
pub(crate) mod tree;
mod wide_session;

use self::context::WithOptions;

pub use self::find::translate_find_arguments;

crate::common::family! {
    Tree(WithOptions<tree::Tree>),
    Du(du::Du),
    Find(find::Find),
    Cp(WithOptions<copy::Cp>),
    Mv(WithOptions<copy::Mv>),
    Diff(WithOptions<diff::Diff>),
    Export(WithOptions<export::Export>),
    Import(WithOptions<import::Import>),
    Acl(acl::Acl),
}
