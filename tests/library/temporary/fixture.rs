use std::ffi::OsStr;
use std::io::{self, BufRead, BufReader};
use std::process::{Child, Command, Stdio};

/// A server for one test. Dropping it closes the server's input, which ends it.
pub struct TestServer {
    pub address: String,
    process: Child,
}

impl TestServer {
    pub fn start(program: impl AsRef<OsStr>) -> io::Result<TestServer> {
        let mut command = Command::new(program);
        command.args(["server", "--temporary"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn()?;

        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let address =
            output.lines().next().ok_or_else(|| io::Error::other("the server exited"))??;
        Ok(TestServer { address, process })
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}
