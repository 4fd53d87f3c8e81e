//! The recipes and their examples against one Rookeeper server.

mod behavior;
mod errors;
mod examples;
mod interface;
mod recovery;
mod scale;
