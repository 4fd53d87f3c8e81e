//! The recipes and their examples against one Rookeeper server.

mod behavior;
mod examples;
mod scale;
