//! The paths that 09bd164 re-exports from other crates, which `cargo semver-checks` cannot follow.
//! This file stops compiling if one of them goes away.
#![allow(unused_imports, deprecated, reason = "the imports are the test")]

use interlock_engine::raft::eraftpb;
use interlock_sync::channel::{Notify, mpsc, oneshot, watch};
use interlock_sync::lock::{
    AsyncMutex, AsyncMutexGuard, Condvar, Mutex, MutexGuard, OwnedSemaphorePermit, RwLock,
    RwLockReadGuard, RwLockWriteGuard, Semaphore,
};
use interlock_sync::map::Entry;
use interlock_sync::net::{
    AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader, Child, ChildStdin, Command,
    OwnedReadHalf, OwnedWriteHalf, TcpListener, TcpStream, stdin,
};
use interlock_sync::task::{JoinError, JoinHandle, JoinSet, yield_now};
use interlock_sync::time::{
    Duration, Elapsed, Instant, Interval, MissedTickBehavior, Sleep, interval, interval_at, sleep,
    sleep_until, timeout,
};
use interlock_sync::token::CancellationToken;
use interlock_sync::{join, pin, select};
