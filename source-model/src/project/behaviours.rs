//! The things that library functions do, and the table `models/behaviours.txt` that lists the
//! functions for each.

use std::sync::LazyLock;

/// Declares [`Behaviour`], and the names of its variants as `ROWS`.
macro_rules! behaviours {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A thing that a function, method or macro of a library does.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Behaviour {
            $($(#[$doc])* $name,)*
        }

        const ROWS: &[&str] = &[$(stringify!($name)),*];
    };
}

behaviours! {
    /// Takes the value out of an `Option` or `Result`, or changes only the error.
    Unwraps,
    /// Returns the value of an `Option` or `Result`, and panics without one.
    PanicsOnError,
    /// Changes the error of a `Result`, and keeps it an error.
    ConvertsError,
    /// Turns an error into `None`.
    DropsError,
    /// Turns `None` into an error.
    RequiresValue,
    /// Removes one level of nesting, and keeps an outer `None` or error.
    Flattens,
    /// Returns `true` for `Some`.
    TestsSome,
    /// Returns `true` for `Ok`.
    TestsOk,
    /// Returns `true` for `None`.
    TestsNone,
    /// Returns `true` for a collection without elements.
    TestsEmpty,
    /// Returns a reference to its receiver or to the receiver's target.
    Views,
    /// Returns the text of a string.
    ViewsText,
    /// Returns the same handle or key as its receiver.
    Copies,
    /// Drops its argument.
    Drops,
    /// Fails on text of the wrong form.
    Parses,
    /// Returns the values of its receiver in another container, iterator or pointer.
    KeepsValues,
    /// Returns data from outside the program: its arguments, environment or files.
    ReadsInput,
    /// Returns a piece, property or decoding of its first operand, which decides the variant.
    Extracts,
    /// Like `Extracts`, for the variant alone. Its closure chooses or changes the content.
    Searches,
    /// Returns a new collection or object.
    Creates,
    /// Stores its last argument in its receiver.
    Stores,
    /// Gives a cell, atomic or pinned place a new value.
    Overwrites,
    /// Without arguments, moves the content out of its receiver.
    TakesContent,
    /// Removes a value from a queue or channel.
    TakesElement,
    /// Returns the state of a cell, atomic or token.
    ReadsFlag,
    /// Changes an atomic, and tells the caller whether it was the first to do so.
    Exchanges,
    /// Changes an atomic only if it still has a value that was read before.
    ExchangesIfUnchanged,
    /// Returns the object to which a swappable pointer leads now.
    LoadsPointer,
    /// Lets a swappable pointer lead to its last argument, or to the result of that closure.
    StoresPointer,
    /// Runs its closure for the first caller only.
    RunsOnce,
    /// Returns a guard or permit of its receiver.
    Locks,
    /// Adds permits to a semaphore.
    AddsPermits,
    /// Returns an iterator that reads its receiver to the end.
    Adapts,
    /// Replaces each element, or the value of an `Option` or `Result`, by its closure's result.
    MapsEach,
    /// With an argument, ends an iterator after that many items.
    Limits,
    /// Reads an iterator to its end.
    Exhausts,
    /// Returns a future of a stream's next item.
    PollsNext,
    /// Does not poll its stream while it awaits the future of its closure.
    AwaitsClosure,
    /// Runs several futures of a stream at once.
    Buffers,
    /// Returns a future that only polls the given one.
    WrapsFuture,
    /// Polls a future or stream once, and returns at once.
    PollsOnce,
    /// Returns a future that ends with the first of two.
    Races,
    /// Polls the futures that are passed to it.
    PollsArguments,
    /// Polls any number of futures on one task.
    PollsGroup,
    /// Waits for a thread, or for all futures that are passed to it.
    Joins,
    /// Keeps its task from polling until its argument has finished.
    Blocks,
    /// Ends a task at its next await.
    Aborts,
    /// Cancels a token.
    Cancels,
    /// Waits for a time.
    Sleeps,
    /// Waits for the next period of an interval.
    Ticks,
    /// Drops a future that takes too long.
    TimesOut,
    /// Takes a value, and may wait for room before it passes the value on.
    Sends,
    /// Waits for a message, and fails once the senders are gone.
    Receives,
    /// Fails only if the other end of its channel is gone or not ready.
    UsesChannel,
    /// Returns a further receiver.
    Subscribes,
    /// Closes a channel, semaphore or socket.
    Closes,
    /// Fails on a closed channel, semaphore or socket.
    NeedsOpen,
    /// Reads some bytes into a slice.
    Reads,
    /// Appends some bytes to a buffer.
    ReadsMore,
    /// Appends bytes to a buffer in several steps, up to a delimiter.
    ReadsUntil,
    /// Returns a future that removes one item from a stream or socket.
    TakesWhenPolled,
    /// Keeps the progress of a read or write in its future.
    TransfersInSteps,
    /// Writes to a writer, and does not flush it.
    Writes,
    /// Writes all bytes, and fails on a pipe or socket whose reader is gone.
    WritesAll,
    /// Returns a reference to the writer behind a buffer, and does not flush it.
    LendsInner,
    /// Acts on a file, and does not report the error of an earlier write.
    LeavesWriteError,
    /// Waits for the next peer, or returns the iterator of the peers.
    Accepts,
    /// Binds a port and serves it.
    Serves,
    /// Returns a service that runs its closure for each request.
    MakesService,
    /// Waits for the tasks of its receiver, or polls them.
    JoinsTasks,
    /// Aborts the tasks of its receiver.
    AbortsTasks,
    /// Lets the tasks of a set run on without it.
    DetachesTasks,
    /// Returns `true` if its receiver has no running task.
    TrueIfIdle,
    /// Returns `false` if its receiver has no running task.
    FalseIfIdle,
    /// Returns the number of elements.
    Counts,
    /// Leaves the handles of running tasks in its receiver, and returns none of them.
    KeepsHandles,
    /// Returns a reference, guard or iterator that leads to the content of its receiver.
    LendsContent,
    /// Moves elements out of a collection, and returns them.
    RemovesContent,
    /// Returns its receiver in another wrapper.
    Rewraps,
    /// Returns a future that owns its receiver, if that is a future.
    MapsFuture,
    /// Returns the elements of its operands as one collection or iterator.
    Regroups,
    /// Calls its closure with the content of its receiver.
    AppliesClosure,
    /// Returns what its closure returns, perhaps in a wrapper.
    YieldsClosure,
    /// Stores the result of its closure in its receiver.
    StoresClosure,
    /// Stores a value, and returns or drops the one that was in its place.
    Replaces,
    /// Drops the elements of a collection.
    Clears,
    /// Runs the future that is passed to it to its end, here or in a new task.
    AwaitsArgument,
    /// Returns a future that owns the given ones, and waits for all of them.
    JoinsArguments,
    /// Returns a future that waits for one of two, and yields the other.
    ReturnsLoser,
    /// Pins its argument.
    Pins,
    /// Takes its argument, and never drops it.
    Forgets,
    /// Returns a future that waits for one of many, and yields the others as the last of three values.
    ReturnsRest,
    /// Puts each element into a pair, or takes it out of one.
    Reshapes,
    /// Moves one element out of a collection.
    RemovesOne,
    /// Returns an iterator over a collection.
    Iterates,
    /// Calls its closure only when its result is consumed, if its receiver is an iterator.
    MapsLazily,
    /// Returns `true` if a task has ended.
    TestsFinished,
    /// Returns `true` if its closure does for all elements.
    TestsAll,
    /// Returns `true` if its closure does for some element.
    TestsAny,
    /// Starts a task on the runtime or set that is its last argument.
    SpawnsOn,
    /// Starts a task in a `LocalSet`.
    SpawnsLocally,
    /// Aborts the tasks of a set, waits for them, and discards their results.
    AbortsAndJoins,
    /// Drops the elements for which its closure returns `false`.
    Retains,
    /// Makes its receiver the context of later spawns.
    Enters,
    /// Returns `true` for `Err`.
    TestsErr,
    /// As a macro, returns an error from the function around it.
    Fails,
    /// As a macro, returns an error from the function around it if its first argument is false.
    FailsUnless,
    /// Drops its other futures or elements at the first error.
    StopsAtError,
    /// Without arguments, waits for the end of a thread or task.
    WaitsForEnd,
    /// As a method without arguments, cancels a task or lets go of it.
    GivesUpTask,
    /// Wakes a waiting thread or task.
    Wakes,
    /// As a method, closes a channel or connection.
    Disconnects,
    /// Sends its argument.
    SendsMessage,
    /// Receives a message.
    ReceivesMessage,
    /// Waits for a signal, a permit or some time.
    Waits,
    /// Runs its argument in a new thread or task.
    StartsTask,
    /// Without arguments, empties the buffer of a writer.
    Flushes,
    /// Writes a file through to its disk.
    SyncsFile,
    /// Polls a future, stream or socket.
    Polls,
    /// Without arguments, returns the waker of a task.
    LendsWaker,
    /// As a method without arguments, acquires a lock.
    TakesLock,
    /// Returns a weak pointer or a shared guard.
    Downgrades,
    /// Without arguments, returns a strong pointer or an exclusive guard.
    Upgrades,
    /// Reads a reference count.
    CountsOwners,
    /// Blocks its thread until its last argument, a future, is done.
    BlocksOnFuture,
    /// Returns a future that sees each signal from now on, even before its first poll.
    Listens,
    /// As a macro, returns `Pending` if its argument is not ready.
    ReturnsPending,
    /// Returns an `Option` or `Result` of a reference to the content's target.
    ViewsContent,
    /// Returns a copy of its receiver or of the content, with the same type.
    Clones,
    /// As a function, takes the value of its first argument away.
    MovesOut,
    /// Leaves its place or entry without a value.
    Empties,
    /// Removes values from its receiver.
    Shrinks,
    /// Does not read the state of the primitive that it is called on.
    LeavesState,
    /// Takes the messages of a receiver as a stream or iterator.
    YieldsItems,
    /// As a function, returns its first argument or a pointer to the same object.
    PassesOperand,
    /// With an argument, leaves out some content of its receiver.
    SkipsElements,
    /// Calls its closure for each element.
    VisitsEach,
    /// Runs a standard trait's method, whose meaning is the same for any type.
    RunsTraitMethod,
    /// Polls its last argument for a limited time.
    LimitsTime,
}

/// The names of the functions with each behaviour, in the order of `ROWS`.
static NAMES: LazyLock<Vec<Vec<&str>>> = LazyLock::new(|| {
    let lines = include_str!("../../models/behaviours.txt").lines();
    let rows = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let (titles, names): (Vec<&str>, Vec<Vec<&str>>) = rows
        .map(|row| row.split_once(": ").expect("a row starts with its title"))
        .map(|(title, names)| (title, names.split(' ').collect()))
        .unzip();
    assert_eq!(titles, ROWS, "the table has one row for each behaviour");
    names
});

impl Behaviour {
    /// Returns the behaviour's row of the table.
    pub(crate) fn names(self) -> &'static [&'static str] {
        &NAMES[self as usize]
    }

    /// Returns `true` if a library function of this name has the behaviour. A rule may choose its
    /// candidates by it, but asks the call itself, which may run a function of the workspace.
    #[must_use]
    pub fn has_name(self, name: &str) -> bool {
        self.names()
            .iter()
            .any(|listed| match listed.strip_suffix('*') {
                Some(start) => name.starts_with(start),
                None => listed
                    .strip_prefix('*')
                    .map_or(*listed == name, |end| name.ends_with(end)),
            })
    }
}
