//! Many independent requests at once, for a fraction of the cost of a future for each.

use std::sync::Arc;
use std::time::Duration;

use session::{Request, Watching};
use wire::{Acl, OpCode, PathRequest, Record, Stat, WatchRequest, lifetime};

use super::create::Lifetime;
use super::multi::{self, Multi};
use super::read::{self, Children, Node};
use super::{body_reader, read as decode};
use crate::client::{Client, check_status};
use crate::error::{MultiError, ReadError, Refusal, RequestError};

/// The most requests of a batch that are in flight. Apache ZooKeeper stops reading from all clients
/// at 1,000.
const IN_FLIGHT_MAX: usize = 500;

/// The size of a read's body besides its path.
const READ_OVERHEAD_BYTES: usize = size_of::<i32>() + lifetime::QUESTION.len();

/// All that a server tells about a znode, except its data and its children.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Metadata {
    /// The access control list. Neighbors in a batch share an equal one.
    pub acl: Arc<Vec<Acl<'static>>>,
    /// The versions, times and sizes.
    pub stat: Stat,
    /// The type. Only Rookeeper tells persistent, container and TTL znodes apart, so for those it
    /// is `None` on other servers.
    pub lifetime: Option<Lifetime>,
}

impl Client {
    /// Reads many znodes, with a result for each path.
    ///
    /// This and the other methods that end in `_each` pipeline one request for each item, in order.
    /// They work on every server, and are not atomic. All results are in memory at once, so pass a
    /// few hundred items at a time.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::ReadError> {
    /// for node in client.get_each(["/a", "/b"]).await {
    ///     println!("{:?}", node?.data);
    /// }
    /// # Ok(()) }
    /// ```
    pub fn get_each<P: AsRef<str>>(
        &self,
        paths: impl IntoIterator<Item = P>,
    ) -> impl Future<Output = Vec<Result<Node, ReadError>>> + Send {
        self.call_each(OpCode::GetData, self.encode_reads(OpCode::GetData, paths), |body| {
            Ok(read::node(body)?)
        })
    }

    /// Reads the stats of many znodes. See [`get_each`](Self::get_each).
    pub fn stat_each<P: AsRef<str>>(
        &self,
        paths: impl IntoIterator<Item = P>,
    ) -> impl Future<Output = Vec<Result<Stat, ReadError>>> + Send {
        self.call_each(OpCode::Exists, self.encode_reads(OpCode::Exists, paths), |body| {
            Ok(decode(body)?)
        })
    }

    /// Lists the children of many znodes. See [`get_each`](Self::get_each).
    pub fn children_each<P: AsRef<str>>(
        &self,
        paths: impl IntoIterator<Item = P>,
    ) -> impl Future<Output = Vec<Result<Children, ReadError>>> + Send {
        let op = OpCode::GetChildren2;
        self.call_each(op, self.encode_reads(op, paths), |body| Ok(read::children(body)?))
    }

    /// Reads the ACLs, stats and types of many znodes. See [`get_each`](Self::get_each).
    pub fn metadata_each<P: AsRef<str>>(
        &self,
        paths: impl IntoIterator<Item = P>,
    ) -> impl Future<Output = Vec<Result<Metadata, ReadError>>> + Send {
        let mut previous = EncodedAcl::default();
        self.call_each(OpCode::GetAcl, self.encode_reads(OpCode::GetAcl, paths), move |body| {
            Ok(metadata(body, &mut previous)?)
        })
    }

    /// Sends many multis, and tells for each whether it was applied. One that fails does not stop
    /// the later ones. See [`get_each`](Self::get_each).
    pub fn apply_each<'a>(
        &self,
        multis: impl IntoIterator<Item = Multi<'a>>,
    ) -> impl Future<Output = Vec<Result<(), MultiError>>> + Send {
        let bodies = multis.into_iter().map(Multi::encode).collect();
        self.call_each(OpCode::Multi, bodies, |body| multi::checked_results(body).map(drop))
    }

    fn encode_reads<P: AsRef<str>>(
        &self,
        op: OpCode,
        paths: impl IntoIterator<Item = P>,
    ) -> Vec<Result<Vec<u8>, RequestError>> {
        let encode = |path: P| {
            let path = self.server_path(path.as_ref())?;
            let mut body = Vec::with_capacity(path.len() + READ_OVERHEAD_BYTES);
            if op == OpCode::GetAcl {
                PathRequest { path }.write(&mut body);
                body.extend_from_slice(lifetime::QUESTION);
            } else {
                WatchRequest { path, watch: false }.write(&mut body);
            }
            Ok(body)
        };
        paths.into_iter().map(encode).collect()
    }

    /// Sends a request for each body, and decodes the successful responses.
    async fn call_each<T, E: From<RequestError> + From<Refusal>>(
        &self,
        op: OpCode,
        mut bodies: Vec<Result<Vec<u8>, RequestError>>,
        mut decode: impl FnMut(&[u8]) -> Result<T, E>,
    ) -> Vec<Result<T, E>> {
        let mut results = Vec::with_capacity(bodies.len());
        for bodies in bodies.chunks_mut(IN_FLIGHT_MAX.min(self.shared().requests_max)) {
            let mut requests = Vec::with_capacity(bodies.len());
            for body in bodies.iter_mut().flatten().map(std::mem::take) {
                requests.push(Request { op, body, watching: Watching::Unchanged });
            }

            let mut responses = self.shared().request_all(requests).await.into_iter();
            results.extend(bodies.iter().map(|body| {
                body.as_ref().map_err(Clone::clone)?;
                let response = responses.next().expect("each request has a response")?;
                decode(&check_status::<E>(response)?.body)
            }));
        }
        results
    }
}

/// An ACL, with the bytes from which it was decoded.
#[derive(Default)]
struct EncodedAcl {
    bytes: Vec<u8>,
    acl: Arc<Vec<Acl<'static>>>,
}

fn metadata(body: &[u8], previous: &mut EncodedAcl) -> Result<Metadata, RequestError> {
    // An ACL starts with its length, so a body that starts with the same bytes has the same ACL.
    if previous.bytes.is_empty() || !body.starts_with(&previous.bytes) {
        let mut input = body_reader(body);
        let acl: Vec<Acl<'_>> = input.read().map_err(RequestError::Unreadable)?;
        previous.acl = Arc::new(acl.into_iter().map(Acl::into_owned).collect());
        previous.bytes = body[..body.len() - input.rest().len()].to_vec();
    }

    let mut input = body_reader(&body[previous.bytes.len()..]);
    let stat: Stat = input.read().map_err(RequestError::Unreadable)?;
    let lifetime = match input.read::<i64>() {
        _ if stat.ephemeral_owner != 0 => Some(Lifetime::Ephemeral),
        Ok(0) => Some(Lifetime::Persistent),
        Ok(lifetime::CONTAINER) => Some(Lifetime::Container),
        Ok(ttl_ms @ 1..) => Some(Lifetime::Ttl(Duration::from_millis(ttl_ms.unsigned_abs()))),
        Ok(_) | Err(_) => None,
    };
    Ok(Metadata { acl: previous.acl.clone(), stat, lifetime })
}
