//! The library types through which threads and tasks wait for each other.

use serde::{Deserialize, Serialize};

use crate::base::ids::TypeId;
use crate::types::index::{Index, TypeData};

/// A library type through which threads and tasks wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Primitive {
    /// The sending end of any channel, including `oneshot`, `broadcast` and `watch`.
    Sender,
    /// The receiving end of any channel.
    Receiver,
    /// A handle of one task or thread, or a set of them such as `JoinSet`.
    Task,
    /// tokio's `Notify`.
    Notify,
    /// A condition variable.
    Condvar,
    /// A barrier or wait group.
    Barrier,
    /// A `CancellationToken`.
    Token,
    /// An atomic flag or number.
    Atomic,
    /// A cell that is initialised once, such as `OnceLock` or `LazyLock`.
    Once,
    /// A semaphore or connection pool.
    Permits,
    /// A pool of threads, such as rayon's.
    Threads,
}

impl Primitive {
    /// Returns the kind of primitive that a library type is, by the names that libraries share.
    pub(crate) fn of(path: &str) -> Option<Primitive> {
        let (home, name) = path.rsplit_once("::")?;
        Some(match name {
            "Sender" | "SyncSender" | "UnboundedSender" | "WeakSender" | "WeakUnboundedSender" => {
                Primitive::Sender
            }
            "Receiver" | "UnboundedReceiver" | "ReceiverStream" | "UnboundedReceiverStream" => {
                Primitive::Receiver
            }
            "JoinHandle" | "ScopedJoinHandle" | "TrackedJoinHandle" | "AbortHandle" | "JoinSet"
            | "TaskTracker" => Primitive::Task,
            "Notify" => Primitive::Notify,
            "Condvar" => Primitive::Condvar,
            "Barrier" | "WaitGroup" => Primitive::Barrier,
            "CancellationToken" => Primitive::Token,
            "OnceLock" | "OnceCell" | "Once" | "SetOnce" | "LazyLock" | "Lazy" | "LazyStatic" => {
                Primitive::Once
            }
            "Semaphore" | "Pool" => Primitive::Permits,
            "ThreadPool" => Primitive::Threads,
            _ if home.ends_with("atomic") && name.starts_with("Atomic") => Primitive::Atomic,
            _ => return None,
        })
    }
}

impl Index {
    /// Returns the kind of primitive that each type is. Only library types can be one.
    pub(crate) fn find_primitives(&self) -> Vec<Option<Primitive>> {
        let kind = |(at, data): (u32, &TypeData)| {
            Primitive::of(&data.path).filter(|_| self.is_model_type(TypeId(at)))
        };
        (0..).zip(&self.types).map(kind).collect()
    }
}
