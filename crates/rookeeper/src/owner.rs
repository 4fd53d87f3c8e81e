//! Makes a command that root has started act as the server's user.

use command::{CommandError, CommandResult};
use storage::DirectoryOptions;

/// Under root, becomes the owner of the directories for good, or else prints the `chown` on stderr.
/// Open the command's arguments first, because only root may be able to read them.
pub(crate) fn become_owner(dirs: &DirectoryOptions) -> CommandResult {
    let advice = cli::common::owner::become_owner(&dirs.data_dir, &dirs.data_log_dir);
    if let Some(advice) = advice.map_err(CommandError::new)? {
        command::eprint_line(&advice);
    }
    Ok(())
}
