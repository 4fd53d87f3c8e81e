//! Atomic multi-operation writes and reads.

use std::future::IntoFuture;

use wire::{
    CheckVersionRequest, ErrorCode, MultiHeader, MultiResult, OpCode, Record, Stat, WatchRequest,
    WriteRequest, read_results,
};

use super::body_reader;
use super::create::{Create, Created};
use super::delete::Delete;
use super::read::Node;
use super::set::Set;
use crate::client::Client;
use crate::error::{AccessError, MultiError, ReadError, Refusal, RequestError};
use crate::runtime::BoxFuture;

/// The result of one operation of a successful multi.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpResult {
    /// A znode was created. The stat is empty if the server, such as ZooKeeper 3.4, sends none.
    Created(Created),
    /// A znode's data was set. Contains the new metadata.
    Set(Stat),
    /// A znode was deleted.
    Deleted,
    /// A version check passed.
    Checked,
}

/// A transaction of several writes that are applied atomically. Await it to send it.
#[derive(Debug)]
#[must_use = "the request is not sent until awaited"]
pub struct Multi<'a> {
    client: &'a Client,
    parts: Result<Vec<WriteRequest<'a>>, RequestError>,
}

impl<'a> Multi<'a> {
    /// Requires the znode to exist with this data version. A version of -1 matches any.
    pub fn check(self, path: &'a str, version: i32) -> Multi<'a> {
        let path = self.client.server_path(path);
        self.push(path.map(|path| WriteRequest::Check(CheckVersionRequest { path, version })))
    }

    /// Adds a create operation.
    pub fn create(self, create: Create<'a>) -> Multi<'a> {
        let request = create.request(self.client);
        self.push(request)
    }

    /// Adds an operation that sets a znode's data.
    pub fn set(self, set: Set<'a>) -> Multi<'a> {
        let request = set.request(self.client);
        self.push(request)
    }

    /// Adds a delete operation.
    pub fn delete(self, delete: Delete<'a>) -> Multi<'a> {
        let request = delete.request(self.client);
        self.push(request)
    }

    fn push(mut self, part: Result<WriteRequest<'a>, RequestError>) -> Multi<'a> {
        match (&mut self.parts, part) {
            (Ok(parts), Ok(part)) => parts.push(part),
            (Ok(_), Err(failure)) => self.parts = Err(failure),
            (Err(_), _) => {}
        }
        self
    }

    pub(super) fn encode(self) -> Result<Vec<u8>, RequestError> {
        let mut body = Vec::new();
        WriteRequest::Multi(self.parts?).write(&mut body);
        Ok(body)
    }

    async fn execute(self) -> Result<Vec<OpResult>, MultiError> {
        let client = self.client;
        let response = client.call::<MultiError>(OpCode::Multi, self.encode()?).await?;
        Ok(checked_results(&response.body)?.into_iter().map(|it| client.op_result(it)).collect())
    }
}

/// The results of a multi that was applied, or else the operation that has failed.
pub(super) fn checked_results(body: &[u8]) -> Result<Vec<MultiResult<'_>>, MultiError> {
    let results = results(body)?;

    // Operations before the failed one report 0, and those after it a generic error.
    let refusal = |(part, result): (usize, &MultiResult<'_>)| match result {
        MultiResult::Error(code) if *code != 0 => Some((part, *code)),
        _ => None,
    };
    if let Some((part, code)) = results.iter().enumerate().find_map(refusal) {
        let code = ErrorCode::from_code(code).ok_or(RequestError::RefusedWith(code))?;
        return Err(MultiError::Part { part, code });
    }
    Ok(results)
}

fn results(body: &[u8]) -> Result<Vec<MultiResult<'_>>, RequestError> {
    read_results(&mut body_reader(body)).map_err(RequestError::Unreadable)
}

impl<'a> IntoFuture for Multi<'a> {
    type Output = Result<Vec<OpResult>, MultiError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.execute())
    }
}

impl Client {
    /// Starts a transaction whose writes are applied together or not at all.
    ///
    /// # Examples
    /// ```no_run
    /// use rookeeper_client::{Create, Delete, Set};
    ///
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::MultiError> {
    /// let results = client
    ///     .multi()
    ///     .check("/settings", 3)
    ///     .set(Set::new("/settings", b"green"))
    ///     .create(Create::new("/log/entry-", b"green").sequential())
    ///     .delete(Delete::new("/draft"))
    ///     .await?;
    /// assert_eq!(results.len(), 4);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns a [`MultiError`], which identifies the rejected operation, if any.
    pub fn multi(&self) -> Multi<'_> {
        Multi { client: self, parts: Ok(Vec::new()) }
    }

    /// Reads several znodes atomically. Requires ZooKeeper 3.6 or later.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AccessError> {
    /// for node in client.get_many(&["/a", "/b"]).await? {
    ///     println!("{:?}", node.map(|node| node.data));
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an [`AccessError`] if the whole request fails. Each znode also has its own result.
    pub async fn get_many(
        &self,
        paths: &[&str],
    ) -> Result<Vec<Result<Node, ReadError>>, AccessError> {
        let mut body = Vec::new();
        for path in paths {
            MultiHeader { op: OpCode::GetData.code(), done: false, err: -1 }.write(&mut body);
            WatchRequest { path: self.server_path(path)?, watch: false }.write(&mut body);
        }
        MultiHeader::END.write(&mut body);

        let response = self.call::<AccessError>(OpCode::MultiRead, body).await?;
        let node = |result| match result {
            MultiResult::Data(data, stat) => {
                Ok(Node { data: data.unwrap_or_default().to_vec(), is_null: data.is_none(), stat })
            }
            MultiResult::Error(code) => Err(Refusal(code).into()),
            _ => Err(RequestError::RefusedWith(0).into()),
        };
        Ok(results(&response.body)?.into_iter().map(node).collect())
    }

    fn op_result(&self, result: MultiResult<'_>) -> OpResult {
        let created = |path: &str, stat| {
            OpResult::Created(Created {
                path: self.shared().chroot.to_client(path).to_owned(),
                stat,
            })
        };
        match result {
            MultiResult::Create(path) => created(&path, Stat::default()),
            MultiResult::Create2(path, stat) => created(&path, stat),
            MultiResult::SetData(stat) => OpResult::Set(stat),
            MultiResult::Delete => OpResult::Deleted,
            MultiResult::Check
            | MultiResult::Children(_)
            | MultiResult::Data(..)
            | MultiResult::Error(_) => OpResult::Checked,
        }
    }
}
