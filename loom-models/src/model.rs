//! The definition of a model (a test that runs under a model checker): the property that it checks,
//! its search strategy, and the known bugs that it must detect.

/// The definition of a test that runs under a model checker. The macro [`model!`](crate::model!)
/// fills in `name`, `question`, `module`, `file` and `package` from the source.
#[derive(Clone, Copy, Debug)]
pub struct Model {
    /// The name of the model's module.
    pub name: &'static str,
    /// The question that the model answers: the text of its doc comment.
    pub question: &'static str,
    /// The module's full path, including the crate name.
    pub module: &'static str,
    /// The file that contains the model.
    pub file: &'static str,
    /// The directory of the package that contains the model.
    pub package: &'static str,
    /// The property that must hold in every execution, phrased so that a violation can be
    /// recognised.
    pub property: &'static str,
    /// The default search, small enough for every test run.
    pub search: Search,
    /// The search at full scale, for runs with more time. `None` means the same as `search`.
    pub full: Option<Search>,
    /// The bugs that the model must find.
    pub twins: &'static [Twin],
    /// The expected number of executions of the default search. It detects a model that explores
    /// less than it used to.
    pub pinned: Option<u64>,
    /// A hook that switches on a known bug by name. It is called once, before a search that must
    /// find that bug. [`bug_enabled`](crate::bug_enabled()) works with or without this hook.
    pub arm: Option<fn(&str)>,
    /// The limits that stop a search which would not finish by itself.
    pub limits: Limits,
}

impl Model {
    /// The default values for the fields that a model omits.
    pub const DEFAULT: Model = Model {
        name: "",
        question: "",
        module: "",
        file: "",
        package: "",
        property: "",
        search: Search::Bounded { preemptions: 2 },
        full: None,
        twins: &[],
        pinned: None,
        arm: None,
        limits: Limits::DEFAULT,
    };

    /// Returns the entry of `twins` for the known bug named `bug`.
    pub fn twin(&self, bug: &str) -> Option<&'static Twin> {
        self.twins.iter().find(|twin| twin.bug == bug)
    }
}

/// The search strategy of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Search {
    /// Explores every schedule with at most `preemptions` preemptions, on shuttle. The limit starts
    /// at 0 and is raised one at a time.
    Bounded {
        /// The maximum number of times per execution that the scheduler switches away from a task
        /// that could continue.
        preemptions: u32,
    },
    /// Runs the tasks in round-robin order on shuttle, and explores every schedule that skips a
    /// task at most `delays` times. The limit starts at 0 and is raised one at a time. Meant for
    /// models with so many tasks that trying each of them whenever a task blocks is too expensive.
    Delays {
        /// The maximum number of times per execution that the next task in the round-robin order is
        /// skipped.
        delays: u32,
    },
    /// Samples random schedules on shuttle, alternating between its schedulers: plain random, PCT
    /// (probabilistic concurrency testing) of depth 1 to 4, and uniform random walk. Then runs the
    /// `Bounded` search for at most the same number of executions.
    Portfolio {
        /// The number of schedules to sample.
        schedules: u64,
    },
    /// Explores every interleaving on loom, and every value that the memory model lets a thread
    /// read. The preemption limit starts at 0 and is raised one at a time.
    Loom {
        /// The maximum number of preemptions per execution. `None` runs a single search without a
        /// limit.
        preemptions: Option<u32>,
    },
}

/// A second run of a model with a known bug put back, which the model must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Twin {
    /// The bug's name, as passed to [`Model::arm`] and [`bug_enabled`](crate::bug_enabled()).
    pub bug: &'static str,
    /// Text that the failure message must contain.
    pub symptom: &'static str,
    /// The search limit within which the bug must be found. It replaces the number in the model's
    /// [`Search`]: preemptions, delays or sampled schedules.
    pub found_within: u32,
}

/// The limits that stop a search which would not finish by itself. The verdict reports each limit
/// that was reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of scheduling steps per execution (branches, under loom). A longer
    /// execution cuts the search off.
    pub steps: u32,
    /// The maximum number of executions in the whole search.
    pub executions: u64,
    /// The number of times that yielding tasks may skip a runnable task before it must run.
    pub passed_over: u32,
    /// The number of schedules that are run twice before the search, to check that the model is
    /// deterministic.
    pub checked_twice: u64,
    /// The stack size of each task. Untouched pages use no memory.
    pub stack_bytes: usize,
    /// The outer limit on the time of the search, unless the request sets another.
    pub budget_ms: u64,
}

impl Limits {
    /// Limits that a model of a few tasks does not reach.
    pub const DEFAULT: Limits = Limits {
        steps: 20_000,
        executions: 5_000_000,
        passed_over: 8,
        checked_twice: 50,
        stack_bytes: 0x80000,
        budget_ms: 600_000,
    };
}
