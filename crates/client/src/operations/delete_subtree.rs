//! Deletion of a whole subtree, level by level with pipelined requests.

use wire::ErrorCode;

use super::{Delete, Multi};
use crate::client::Client;
use crate::error::{DeleteError, MultiError, ReadError, Refusal};

/// Maximum number of requests in flight.
const IN_FLIGHT_MAX: usize = 256;

/// Longer paths go in single deletes, so that no multi comes near a server's limit on a request.
const MULTI_PATH_BYTES_MAX: usize = 32 << 10;

/// How often a znode is emptied before the deletion yields to clients that add children.
const PASSES_MAX: u32 = 10;

/// Znodes of one depth that are yet to be deleted.
struct Level {
    paths: Vec<String>,
    /// How often their children have been deleted.
    passes: u32,
}

impl Client {
    /// Deletes a znode and all its descendants.
    ///
    /// The deletion is not atomic. After an error, part of the subtree may be gone, and repeating
    /// the call deletes the rest.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::DeleteError> {
    /// client.delete_subtree("/staging").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns [`DeleteError::NoNode`] if `path` does not exist, [`DeleteError::NoAuth`] if a znode
    /// cannot be listed or deleted, and [`DeleteError::NotEmpty`] if other clients keep adding
    /// children. Servers refuse to delete `/` and `/zookeeper`, and nothing is deleted then.
    pub async fn delete_subtree(&self, path: &str) -> Result<(), DeleteError> {
        // The first attempt shows whether the root may be deleted at all.
        match self.delete(path).await {
            Err(DeleteError::NotEmpty) => {}
            deleted => return deleted,
        }

        let mut levels = vec![Level { paths: vec![path.to_owned()], passes: 0 }];
        while let Some(Level { paths, passes }) = levels.pop() {
            let parents = self.delete_leaves(&paths).await?;
            if parents.is_empty() {
                continue;
            }
            if passes == PASSES_MAX {
                return Err(DeleteError::NotEmpty);
            }

            let children = self.list_children(&parents).await?;
            levels.push(Level { paths: parents, passes: passes + 1 });
            levels.push(Level { paths: children, passes: 0 });
        }
        Ok(())
    }

    /// Deletes the znodes without children, and returns the others.
    async fn delete_leaves(&self, paths: &[String]) -> Result<Vec<String>, DeleteError> {
        let mut parents = Vec::new();
        for batch in paths.chunks(IN_FLIGHT_MAX) {
            // Most znodes are leaves, and one multi costs a server far less than single deletes.
            if batch.len() > 1
                && batch.iter().map(String::len).sum::<usize>() <= MULTI_PATH_BYTES_MAX
            {
                let deletes = batch.iter().map(|path| Delete::new(path));
                match deletes.fold(self.multi(), Multi::delete).await {
                    Ok(_) => continue,
                    Err(MultiError::Part { .. }) => {}
                    Err(MultiError::Failed(failure)) => return Err(failure.into()),
                }
            }

            let deletes = batch.iter().map(|path| self.multi().delete(Delete::new(path)));
            for (path, result) in batch.iter().zip(self.apply_each(deletes).await) {
                match result {
                    Ok(()) | Err(MultiError::Part { code: ErrorCode::NoNode, .. }) => {}
                    Err(MultiError::Part { code: ErrorCode::NotEmpty, .. }) => {
                        parents.push(path.clone());
                    }
                    Err(MultiError::Part { code, .. }) => return Err(Refusal(code.code()).into()),
                    Err(MultiError::Failed(failure)) => return Err(failure.into()),
                }
            }
        }
        Ok(parents)
    }

    /// Returns the paths of the children of all `parents`.
    async fn list_children(&self, parents: &[String]) -> Result<Vec<String>, DeleteError> {
        let mut paths = Vec::new();
        for batch in parents.chunks(IN_FLIGHT_MAX) {
            for (parent, result) in batch.iter().zip(self.children_each(batch).await) {
                let names = match result {
                    Ok(children) => children.names,
                    Err(ReadError::NoNode) => continue,
                    Err(ReadError::NoAuth) => return Err(DeleteError::NoAuth),
                    Err(ReadError::Failed(failure)) => return Err(failure.into()),
                };
                let parent = parent.trim_end_matches('/');
                paths.extend(names.iter().map(|name| format!("{parent}/{name}")));
            }
        }
        Ok(paths)
    }
}
