//! Delays the IP packets between the hosts of a [`Network`].
//!
//! A proxy acknowledges data at once, and so hides TCP's window and its slow start. This passes each
//! packet through a TUN device instead, which unlike `tc netem` every kernel has.

use std::fs::File;
use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::ioctl::{Opcode, Updater, ioctl, opcode};

use crate::faults::network::Network;

const DEVICE: &str = "delay";

/// The packets that may be on their way. Beyond that, the device drops them like a full router.
const PACKETS_MAX: usize = 1 << 16;

/// More than the device's MTU.
const PACKET_BYTES_MAX: usize = 2048;

/// A packet, and when it is due.
type Packet = (Instant, Vec<u8>);

/// The delay between all hosts. Traffic from and to the router is not delayed. Its threads end with
/// the process, which has the network to itself.
#[derive(Debug)]
pub struct DelayLine {
    one_way_us: Arc<AtomicU64>,
}

impl DelayLine {
    /// Routes the traffic between the hosts through a line that has no delay yet.
    ///
    /// # Errors
    /// Returns an error if this process may not create a TUN device.
    pub fn start(network: &Network) -> Result<DelayLine> {
        let input = open_device()?;
        let output = input.try_clone()?;
        network.route_through(DEVICE)?;

        let one_way_us = Arc::new(AtomicU64::new(0));
        let delay = one_way_us.clone();
        let (sender, receiver) = sync_channel(PACKETS_MAX);
        thread::spawn(move || receive(&input, &delay, &sender));
        thread::spawn(move || deliver(&output, &receiver));
        Ok(DelayLine { one_way_us })
    }

    /// Sets the time that is added to a round trip, half in each direction.
    pub fn set_round_trip(&self, round_trip: Duration) {
        let one_way_us = u64::try_from(round_trip.as_micros() / 2).unwrap_or(u64::MAX);
        self.one_way_us.store(one_way_us, Ordering::Relaxed);
    }
}

/// The kernel's `struct ifreq`, with its flags.
#[repr(C)]
struct InterfaceRequest {
    name: [u8; 16],
    flags: u16,
    padding: [u8; 22],
}

#[allow(unsafe_code, reason = "rustix has no wrapper for TUN devices")]
fn open_device() -> Result<File> {
    const TUNSETIFF: Opcode = opcode::write::<i32>(b'T', 202);
    const IFF_TUN: u16 = 0x0001;
    const IFF_NO_PI: u16 = 0x1000;

    let device = File::options().read(true).write(true).open("/dev/net/tun");
    let device = device.context("cannot open /dev/net/tun")?;

    let mut request =
        InterfaceRequest { name: [0; 16], flags: IFF_TUN | IFF_NO_PI, padding: [0; 22] };
    request.name[..DEVICE.len()].copy_from_slice(DEVICE.as_bytes());

    // SAFETY: the call reads and writes one `struct ifreq`, whose size and layout `request` has.
    unsafe { ioctl(&device, Updater::<TUNSETIFF, _>::new(&mut request)) }
        .context("cannot create a TUN device")?;
    Ok(device)
}

fn receive(mut device: &File, one_way_us: &AtomicU64, line: &SyncSender<Packet>) {
    let mut buffer = [0; PACKET_BYTES_MAX];
    while let Ok(length) = device.read(&mut buffer) {
        let due = Instant::now() + Duration::from_micros(one_way_us.load(Ordering::Relaxed));
        if line.send((due, buffer[..length].to_vec())).is_err() {
            return;
        }
    }
}

fn deliver(mut device: &File, line: &Receiver<Packet>) {
    for (due, packet) in line {
        thread::sleep(due.saturating_duration_since(Instant::now()));

        // A packet that the kernel refuses is lost, and TCP sends it again.
        let _ = device.write(&packet);
    }
}
