//! etcd as a peer in the benchmark: its processes, a gRPC client, and loads of gets and puts.

mod cluster;
mod grpc;

mod load;

pub use self::cluster::{EtcdCluster, install, version};
pub use self::load::EtcdFixture;
