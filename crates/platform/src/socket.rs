//! Socket options and calls that tokio lacks.

use std::ffi::OsStr;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr};
use std::time::Duration;

use socket2::{Domain, SockAddr, SockRef, Socket, TcpKeepalive, Type};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// Opens a port, also while connections of an earlier process linger on it. As in Java, an IPv6
/// socket accepts IPv4 clients too, whatever the system's default.
///
/// # Errors
/// Returns an error if the address is taken or unusable.
pub fn listen(address: SocketAddr, backlog: u32) -> io::Result<TcpListener> {
    let socket = if address.is_ipv6() { TcpSocket::new_v6() } else { TcpSocket::new_v4() }?;
    if address.is_ipv6() {
        SockRef::from(&socket).set_only_v6(false)?;
    }
    // On Windows, the option would let a second server share the port.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind(address)?;
    socket.listen(backlog)
}

/// Free ports for servers that open them later, and perhaps several times.
///
/// Until this is dropped, Linux gives them to no program that asks for any port, nor to an outgoing
/// connection. Other systems would refuse the servers too, so there the ports are not held.
pub struct ReservedPorts {
    /// The numbers, which are all different.
    pub numbers: Vec<u16>,
    _sockets: Vec<Socket>,
}

impl ReservedPorts {
    /// Chooses `count` ports that are free on all addresses. Nothing listens on them.
    ///
    /// # Errors
    /// Returns an error if the system has no more ports or descriptors.
    pub fn choose(count: usize) -> io::Result<ReservedPorts> {
        let bind = |address: SocketAddr| -> io::Result<Socket> {
            let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
            if address.is_ipv6() {
                socket.set_only_v6(false)?;
            }
            socket.set_reuse_address(cfg!(linux))?;
            socket.bind(&address.into())?;
            Ok(socket)
        };

        let mut numbers = Vec::new();
        let mut sockets = Vec::new();
        for _ in 0..count {
            // A container may have no IPv6.
            let socket = bind((Ipv6Addr::UNSPECIFIED, 0).into())
                .or_else(|_| bind((Ipv4Addr::UNSPECIFIED, 0).into()))?;
            let address = socket.local_addr()?.as_socket();
            numbers.push(address.ok_or(io::ErrorKind::AddrNotAvailable)?.port());
            sockets.push(socket);
        }

        if !cfg!(linux) {
            sockets.clear();
        }
        Ok(ReservedPorts { numbers, _sockets: sockets })
    }
}

/// Turns keepalive probes on, with the system's times.
///
/// # Errors
/// Returns an error if the connection is gone.
pub fn enable_keepalive(socket: &TcpStream) -> io::Result<()> {
    SockRef::from(socket).set_keepalive(true)
}

/// Turns keepalive probes on, with these times.
///
/// # Errors
/// Returns an error if the connection is gone.
pub fn set_keepalive(socket: &TcpStream, idle: Duration, interval: Duration) -> io::Result<()> {
    let times = TcpKeepalive::new().with_time(idle).with_interval(interval);
    SockRef::from(socket).set_tcp_keepalive(&times)
}

/// True if keepalive probes are on.
#[must_use]
pub fn has_keepalive(socket: &TcpStream) -> bool {
    SockRef::from(socket).keepalive().unwrap_or(false)
}

/// On Linux, limits how long sent data may remain unacknowledged before the connection fails.
///
/// # Errors
/// Returns an error if the connection is gone.
#[cfg_attr(not(linux), expect(unused_variables, reason = "only Linux has the option"))]
pub fn set_user_timeout(socket: &TcpStream, timeout_ms: u32) -> io::Result<()> {
    #[cfg(linux)]
    rustix::net::sockopt::set_tcp_user_timeout(socket, timeout_ms)?;
    Ok(())
}

/// Reads once, without touching the readiness that tokio has recorded.
///
/// # Errors
/// Those of `recv(2)`.
#[inline]
pub fn receive(socket: &TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    Ok(rustix::net::recv(socket, buffer, rustix::net::RecvFlags::empty())?.0)
}

/// The number of bytes that can be read without blocking.
#[must_use]
pub fn bytes_available(socket: &TcpStream) -> u64 {
    rustix::io::ioctl_fionread(socket).unwrap_or(0)
}

/// Shuts a shared socket down.
pub fn shutdown(socket: &TcpStream, how: Shutdown) {
    // This fails only if the connection is already closed.
    let _ = SockRef::from(socket).shutdown(how);
}

/// The number of a socket's descriptor, on Unix. The kernel assigns the lowest that is free.
#[must_use]
#[cfg_attr(windows, expect(unused_variables, reason = "handles have no order"))]
pub fn descriptor_number(socket: &TcpStream) -> Option<u64> {
    cfg_select! {
        unix => std::os::fd::AsRawFd::as_raw_fd(socket).try_into().ok(),
        _ => None,
    }
}

/// A socket that sends datagrams to a Unix socket, without blocking.
pub struct DatagramSender {
    socket: Socket,
    address: SockAddr,
}

impl DatagramSender {
    /// `name` is an absolute path, or `@` and a name in Linux's abstract namespace.
    ///
    /// # Errors
    /// Returns an error for another name, or if the system has no such sockets.
    pub fn open(name: &OsStr) -> io::Result<DatagramSender> {
        let address = match name.to_string_lossy().split_at_checked(1) {
            Some(("/", _)) => SockAddr::unix(name)?,
            Some(("@", name)) if cfg!(linux) => SockAddr::unix(format!("\0{name}"))?,
            _ => return Err(io::Error::other("expected an absolute path, or @ and a name")),
        };
        let socket = Socket::new(Domain::UNIX, Type::DGRAM, None)?;
        socket.set_nonblocking(true)?;
        Ok(DatagramSender { socket, address })
    }

    /// Sends one datagram.
    ///
    /// # Errors
    /// Returns an error if the receiver is missing or its queue is full.
    pub fn send(&self, bytes: &[u8]) -> io::Result<()> {
        self.socket.send_to(bytes, &self.address).map(drop)
    }
}
