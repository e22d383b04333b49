//! Publishes to this engine or to nats-server from one thread that only copies prepared bytes:
//! `publish_load engine|nats HOST:PORT SUBJECT SIZE WINDOW SECONDS`. A stream must store the subject.
//! `engine/docs/figures.md` has the results.
#![allow(clippy::print_stdout, reason = "an example prints its result")]

use std::error::Error;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use interlock_engine::api::{Publish, Request};
use interlock_engine::wire::{Hello, Role, put_hello, put_request};

type Source = BufReader<TcpStream>;
/// A reader of one frame or line, which returns `true` for an acknowledgement.
type ReadAnswer = fn(&mut Source, &mut Vec<u8>) -> Result<bool, Box<dyn Error>>;

fn main() -> Result<(), Box<dyn Error>> {
    let args = Vec::from_iter(std::env::args().skip(1));
    let [protocol, address, subject, size, window, seconds] = &args[..] else {
        return Err("publish_load engine|nats HOST:PORT SUBJECT SIZE WINDOW SECONDS".into());
    };
    let (payload, window) = ("x".repeat(size.parse()?), window.parse()?);
    let duration = Duration::try_from_secs_f64(seconds.parse()?)?;

    let (mut hello, mut message) = (Vec::new(), Vec::new());
    let read_answer: ReadAnswer = if protocol == "nats" {
        write!(hello, "CONNECT {{\"verbose\":false}}\r\nSUB acks 1\r\n")?;
        write!(message, "PUB {subject} acks {size}\r\n{payload}\r\n")?;
        nats_answer
    } else {
        put_hello(&mut hello, &Hello::new(String::new(), Role::Client));
        let publish = Publish {
            subject: subject.clone(),
            payload: payload.into(),
            ..Publish::default()
        };
        put_request(&mut message, 1, &Request::Publish(publish));
        engine_answer
    };
    let mut socket = TcpStream::connect(address)?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(Duration::from_secs(30)))?;
    socket.write_all(&hello)?;
    let mut source = BufReader::with_capacity(1 << 16, socket.try_clone()?);

    let (messages, mut answer) = (message.repeat(window), Vec::new());
    let (begun, mut n_sent, mut n_acked) = (Instant::now(), 0, 0);
    while n_acked < n_sent || begun.elapsed() < duration {
        if source.buffer().is_empty() && begun.elapsed() < duration {
            let n_free = n_acked + window - n_sent;
            socket.write_all(&messages[..n_free * message.len()])?;
            n_sent += n_free;
        }
        n_acked += usize::from(read_answer(&mut source, &mut answer)?);
    }
    println!(
        "{n_acked} acknowledged in {:.3} s",
        begun.elapsed().as_secs_f64()
    );
    Ok(())
}

fn engine_answer(source: &mut Source, frame: &mut Vec<u8>) -> Result<bool, Box<dyn Error>> {
    const KIND_AT: usize = 5;
    const WELCOME: u8 = 0x02;
    const PUBLISHED: u8 = 0x20;

    let mut length = [0; 4];
    source.read_exact(&mut length)?;
    frame.resize(u32::from_le_bytes(length) as usize, 0);
    source.read_exact(frame)?;
    match frame.get(KIND_AT) {
        Some(&PUBLISHED) => Ok(true),
        Some(&WELCOME) => Ok(false),
        _ => Err(String::from_utf8_lossy(frame).into()),
    }
}

fn nats_answer(source: &mut Source, line: &mut Vec<u8>) -> Result<bool, Box<dyn Error>> {
    line.clear();
    source.read_until(b'\n', line)?;
    if line.is_empty() || line.starts_with(b"{\"error") || line.starts_with(b"-ERR") {
        return Err(format!("no acknowledgement: {}", String::from_utf8_lossy(line)).into());
    }
    Ok(line.starts_with(b"{\"stream"))
}
