//! Subtree traversal and bulk operations, with pipelined requests.

use std::collections::{BTreeSet, HashMap};
use std::future::Future;

use command::{CommandError, CommandResult};
use futures_util::stream::{FuturesOrdered, StreamExt};
use rookeeper_client::{Client, ErrorCode, ReadError};
use tokio::task::JoinSet;

use crate::Progress;
use crate::error::{PathContext, is_connection_error};
use crate::space::Unreadable;

/// The maximum number of requests in flight.
pub(super) const IN_FLIGHT_MAX: usize = 64;

/// The number of znodes that pass between a command and its task at once.
///
/// Bulk requests are made in a task, which runs on the thread of the client's I/O. The command may
/// run on another, and waking a thread costs more than a request does.
pub(super) const TASK_ITEMS: usize = 1024;

/// The number of deletes in one multi, unless the user chooses another.
pub const DELETE_BATCH: usize = 1000;

/// A multi stays below this size, well within the 1 MiB that servers accept by default.
pub(crate) const MULTI_BYTES_MAX: usize = 512 << 10;

/// The bytes that a write takes in a multi besides its path, with room for a chroot.
pub(crate) const WRITE_OVERHEAD_BYTES: usize = 128;

/// Returns how many of the first `paths` fit in a multi of writes without data; at least one.
pub(crate) fn batch_length<'p>(paths: impl Iterator<Item = &'p str>) -> usize {
    let mut bytes = 0;
    let fitting = paths.take_while(|path| {
        bytes += path.len() + WRITE_OVERHEAD_BYTES;
        bytes <= MULTI_BYTES_MAX
    });
    fitting.count().max(1)
}

/// Runs `request` on each item, up to `IN_FLIGHT_MAX` at a time. Returns the results in input
/// order. After a result in which `error_of` finds a connection error, it starts no more requests.
pub async fn for_each<I, T, F>(
    progress: &mut Progress,
    all: Vec<I>,
    error_of: fn(&T) -> Option<&CommandError>,
    mut request: impl FnMut(I) -> F,
) -> Vec<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let mut results = Vec::with_capacity(all.len());
    let mut rest = all.into_iter();

    // Dropping the set cancels the task, so an interrupted command sends nothing more.
    let mut task = JoinSet::new();
    while !rest.as_slice().is_empty() {
        let requests = rest.by_ref().take(TASK_ITEMS).map(&mut request).collect();
        task.spawn(run_pipelined(requests, error_of));
        let joined = task.join_next().await.and_then(Result::ok);
        let (batch, is_disconnected) = joined.expect("the task neither panics nor is canceled");

        progress.advance(batch.len(), 0);
        results.extend(batch);
        if is_disconnected {
            break;
        }
    }
    results
}

/// Runs one batch of [`for_each`]. Also returns whether a request had a connection error.
async fn run_pipelined<T>(
    requests: Vec<impl Future<Output = T>>,
    error_of: fn(&T) -> Option<&CommandError>,
) -> (Vec<T>, bool) {
    let mut results = Vec::with_capacity(requests.len());
    let mut rest = requests.into_iter();
    let mut in_flight: FuturesOrdered<_> = rest.by_ref().take(IN_FLIGHT_MAX).collect();

    let mut is_disconnected = false;
    while let Some(result) = in_flight.next().await {
        is_disconnected |= error_of(&result).is_some_and(|it| is_connection_error(it.code));
        results.push(result);
        if !is_disconnected {
            in_flight.extend(rest.next());
        }
    }
    (results, is_disconnected)
}

/// The `error_of` of [`for_each`] for a request that returns a plain result.
pub fn error_of<T>(result: &CommandResult<T>) -> Option<&CommandError> {
    result.as_ref().err()
}

/// The child lists of the znodes in a subtree.
pub struct Subtree {
    root: String,
    children: HashMap<String, Result<Vec<String>, ReadError>>,
}

impl Subtree {
    /// Lists the whole subtree. A znode that is deleted meanwhile appears to have no children.
    ///
    /// # Errors
    /// Returns an error if the root does not exist or cannot be checked.
    pub async fn load(client: &Client, root: &str) -> CommandResult<Subtree> {
        Subtree::load_to_depth(client, root, usize::MAX).await
    }

    /// Lists `depth` levels below the root. The znodes of the last level appear to have no
    /// children.
    ///
    /// # Errors
    /// Returns an error if the root does not exist or cannot be checked.
    pub async fn load_to_depth(
        client: &Client,
        root: &str,
        depth: usize,
    ) -> CommandResult<Subtree> {
        check_exists(client, root).await?;

        let mut progress = Progress::new("listing", 1);
        let mut children = HashMap::new();
        let mut in_flight = JoinSet::new();
        let mut waiting = if depth > 0 { vec![(root.to_owned(), 1)] } else { Vec::new() };
        let mut connection_error: Option<ReadError> = None;
        loop {
            if let Some(error) = &connection_error {
                for (path, _) in waiting.drain(..) {
                    children.insert(path, Err(error.clone()));
                }
            }

            let next = waiting.len().saturating_sub(IN_FLIGHT_MAX - in_flight.len());
            for (path, level) in waiting.split_off(next) {
                let client = client.clone();
                in_flight.spawn(async move {
                    let children = children_of(&client, &path).await;
                    (path, level, children)
                });
            }

            let Some(result) = in_flight.join_next().await else { break };
            let Ok((path, level, found)) = result else { continue };
            if let (Ok(found), true) = (&found, level < depth) {
                waiting.extend(found.iter().map(|child| (child.clone(), level + 1)));
                progress.advance(0, found.len());
            }
            if found.as_ref().is_err_and(|error| is_connection_error(error.code())) {
                connection_error = found.clone().err();
            }
            if !found.as_ref().is_ok_and(Vec::is_empty) {
                children.insert(path, found);
            }
            progress.advance(1, 0);
        }

        Ok(Subtree { root: root.to_owned(), children })
    }

    /// Makes the znodes that this session may not list appear childless, and returns them.
    pub fn skip_unreadable(&mut self) -> Unreadable {
        let denied = self.children.extract_if(|_, list| matches!(list, Err(ReadError::NoAuth)));
        let paths: BTreeSet<String> = denied.map(|(path, _)| path).collect();

        let mut unreadable = Unreadable::default();
        paths.iter().for_each(|path| unreadable.record(path));
        unreadable
    }

    /// Returns the sorted paths of a znode's children.
    ///
    /// # Errors
    /// Returns the error that occurred when the znode was listed.
    pub fn children(&self, path: &str) -> CommandResult<&[String]> {
        match self.children.get(path) {
            Some(Ok(children)) => Ok(children),
            Some(Err(error)) => Err(error.clone()).for_path(path),
            None => Ok(&[]),
        }
    }

    /// Visits the root, then all its children, and then the descendants of each child in the same
    /// way.
    ///
    /// # Errors
    /// Stops with an error at the first znode that could not be listed.
    pub fn visit(&self, mut visit: impl FnMut(&str)) -> CommandResult {
        visit(&self.root);
        let mut next = vec![self.root.as_str()];
        while let Some(parent) = next.pop() {
            let children = self.children(parent)?;
            children.iter().for_each(|child| visit(child));
            next.extend(children.iter().rev().map(String::as_str));
        }
        Ok(())
    }

    /// Returns all paths, parents before their children.
    ///
    /// # Errors
    /// Returns an error if a znode could not be listed.
    pub fn paths(&self) -> CommandResult<Vec<String>> {
        let mut paths = Vec::with_capacity(self.children.len());
        self.visit(|path| paths.push(path.to_owned()))?;
        Ok(paths)
    }
}

pub(crate) async fn check_exists(client: &Client, root: &str) -> CommandResult {
    if client.exists(root).await.for_path(root)?.is_none() {
        let error = CommandError::new(format!("Node does not exist: {root}"));
        return Err(CommandError { code: Some(ErrorCode::NoNode), ..error });
    }
    Ok(())
}

/// The names of a znode's children; none if it is deleted.
pub(crate) async fn child_names(client: &Client, path: &str) -> Result<Vec<String>, ReadError> {
    match client.children(path).await {
        Err(ReadError::NoNode) => Ok(Vec::new()),
        children => Ok(children?.names),
    }
}

async fn children_of(client: &Client, path: &str) -> Result<Vec<String>, ReadError> {
    let mut names = child_names(client, path).await?;
    names.sort();
    let parent = path.trim_end_matches('/');
    Ok(names.into_iter().map(|name| [parent, "/", &name].concat()).collect())
}

#[cfg(test)]
mod tests {
    use rookeeper_client::ErrorCode;

    use super::*;

    #[tokio::test]
    async fn only_a_connection_error_stops_the_requests() {
        let count = 2 * TASK_ITEMS + 1;
        for (code, sent) in [(ErrorCode::ConnectionLoss, IN_FLIGHT_MAX), (ErrorCode::NoAuth, count)]
        {
            let fail =
                |_| async move { CommandError { code: Some(code), ..CommandError::new("") } };
            let mut progress = Progress::new("testing", count);
            let results = for_each(&mut progress, vec![0; count], |it| Some(it), fail).await;
            assert_eq!(results.len(), sent);
        }
    }
}
