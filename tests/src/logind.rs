//! Stands in for the system's bus and for systemd's logind, which grants locks against sleep.
//!
//! It speaks just enough of the D-Bus specification to answer `Hello` and `Inhibit` in little-endian order.

use std::{
    io::{self, BufRead as _, BufReader, IoSlice, Read as _, Write as _},
    mem::MaybeUninit,
    os::{
        fd::AsFd as _,
        unix::net::{UnixListener, UnixStream},
    },
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    thread,
};

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};

/// The variable that names the system's bus.
pub const SYSTEM_BUS: &str = "DBUS_SYSTEM_BUS_ADDRESS";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SleepLocks {
    /// The arguments of each request so far: what it blocks, who asks, why, and the mode.
    pub granted: Vec<Vec<String>>,
    pub held: usize,
}

/// The stand-in. Its threads end with the test's process.
pub struct Logind {
    /// The value for [`SYSTEM_BUS`].
    pub address: String,
    locks: Arc<Mutex<SleepLocks>>,
}

impl Logind {
    #[must_use]
    pub fn start(folder: &Path) -> Self {
        let socket = folder.join("bus");
        let listener = UnixListener::bind(&socket).expect("a socket");
        let locks = Arc::<Mutex<SleepLocks>>::default();
        let shared = Arc::clone(&locks);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let locks = Arc::clone(&shared);
                thread::spawn(move || serve(&client, &locks));
            }
        });
        Self { address: format!("unix:path={}", socket.display()), locks }
    }

    #[must_use]
    pub fn locks(&self) -> SleepLocks {
        lock(&self.locks).clone()
    }
}

fn lock(locks: &Mutex<SleepLocks>) -> MutexGuard<'_, SleepLocks> {
    locks.lock().expect("no thread has panicked")
}

fn serve(mut client: &UnixStream, locks: &Mutex<SleepLocks>) -> io::Result<()> {
    let mut input = BufReader::new(client);
    for line in input.by_ref().lines() {
        match line?.as_str() {
            "BEGIN" => break,
            "NEGOTIATE_UNIX_FD" => client.write_all(b"AGREE_UNIX_FD\r\n")?,
            _ => write!(client, "OK {:032}\r\n", 1)?,
        }
    }
    let hello = read_call(&mut input)?;
    client.write_all(&reply(hello.serial, b's', b"\x04\0\0\0:1.1\0"))?;

    let inhibit = read_call(&mut input)?;
    let (mut released, held) = io::pipe()?;
    let descriptors = [held.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut attached = SendAncillaryBuffer::new(&mut space);
    attached.push(SendAncillaryMessage::ScmRights(&descriptors));
    let answer = reply(inhibit.serial, b'h', &[0; 4]);
    sendmsg(client, &[IoSlice::new(&answer)], &mut attached, SendFlags::empty())?;
    drop(held);
    lock(locks).granted.push(inhibit.strings);
    lock(locks).held += 1;
    // The lock lasts until the client closes its descriptor.
    released.read_to_end(&mut Vec::new())?;
    lock(locks).held -= 1;
    Ok(())
}

/// A call whose arguments are all strings.
struct BusCall {
    serial: u32,
    strings: Vec<String>,
}

fn number_at(bytes: &[u8], offset: usize) -> u32 {
    u32::from_le_bytes(bytes[offset..offset + 4].try_into().expect("four bytes"))
}

fn read_call(input: &mut impl io::Read) -> io::Result<BusCall> {
    let mut header = [0; 16];
    input.read_exact(&mut header)?;
    let mut fields = vec![0; number_at(&header, 12).next_multiple_of(8) as usize];
    input.read_exact(&mut fields)?;
    let mut body = vec![0; number_at(&header, 4) as usize];
    input.read_exact(&mut body)?;
    let mut strings = Vec::new();
    let mut offset = 0;
    while offset < body.len() {
        let end = offset + 4 + number_at(&body, offset) as usize;
        strings.push(String::from_utf8_lossy(&body[offset + 4..end]).into_owned());
        offset = (end + 1).next_multiple_of(4);
    }
    Ok(BusCall { serial: number_at(&header, 8), strings })
}

/// Encodes a reply with one value. The type `h` is the index of an attached descriptor.
fn reply(serial: u32, value_type: u8, body: &[u8]) -> Vec<u8> {
    let length = |bytes: &[u8]| u32::try_from(bytes.len()).expect("a short message").to_le_bytes();
    let reply_serial = [[5, 1, b'u', 0], serial.to_le_bytes()].concat();
    let descriptor_count = [9, 1, b'u', 0, u8::from(value_type == b'h'), 0, 0, 0];
    let signature = [8, 1, b'g', 0, 1, value_type, 0];
    let fields = [&reply_serial[..], &descriptor_count, &signature].concat();
    let padding = [0];
    [b"l\x02\0\x01", &length(body)[..], &serial.to_le_bytes(), &length(&fields), &fields, &padding, body]
        .concat()
}
