//! Brings back a stream that was set aside as an orphan, as a stream with one replica on this
//! server.

use std::path::Path;
use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep};

use super::{ChangeError, Engine};
use crate::api::{Request, Response};
use crate::core::api_error::ApiError;
use crate::core::assignment::{ConsumerAssignment, RaftGroup, RequestOrigin, StreamAssignment};
use crate::core::config::StreamConfig;
use crate::core::meta::{AssignedStream, Assignments, MetaChange, decode};
use crate::core::names::{GroupName, ServerId, refuse_name};
use crate::core::write_error::WriteError;
use crate::disk::{Open, Vfs};
use crate::folder::holdings::{Holdings, log_of};
use crate::folder::{ASSIGNMENTS, Reason, SetAside, bring_back, name_of, remove_if_empty};

/// The maximum time to wait for the cluster to accept an assignment.
const ASSIGN_LIMIT: Duration = Duration::from_secs(8);
/// The pause between two proposals of an assignment.
const ASSIGN_PAUSE: Duration = Duration::from_millis(200);
/// The maximum number of subjects that are taken from an orphan's messages.
const SUBJECTS_MAX: usize = 64;

impl Engine {
    /// Brings back the latest orphan with this name, and returns the stream's state.
    pub(crate) async fn recover_orphan(self: &Arc<Self>, name: &str) -> Response {
        match self.try_recover_orphan(name).await {
            Ok(()) => Box::pin(self.handle(Request::StreamInfo(name.to_owned()))).await,
            Err(error) => Response::Error(error),
        }
    }

    /// Like [`Self::recover_orphan`], but the stream gets the name `new_name`.
    pub(crate) async fn recover_orphan_as(
        self: &Arc<Self>,
        name: &str,
        new_name: &str,
    ) -> Response {
        match self.rename_orphan(name, new_name).await {
            Ok(()) => self.recover_orphan(new_name).await,
            Err(error) => Response::Error(error),
        }
    }

    async fn rename_orphan(&self, name: &str, new_name: &str) -> Result<(), ApiError> {
        if let Some(reason) = refuse_name(new_name) {
            return Err(ApiError::invalid_config(reason));
        }
        let _no_sweep_meanwhile = self.orphans.lock().await;
        let (kept, created_ns) = self.find_orphan(name).await?;
        self.ensure_name_is_free(new_name)?;

        let (old, new) = (name.to_owned(), new_name.to_owned());
        let renaming = self.on_disk("rename in", kept.folder, move |vfs, folder| {
            if let Some(log) = log_of(vfs, folder, &old)? {
                vfs.rename(&log, &log.with_file_name(format!("S-{new}-{created_ns:x}")))?;
            }
            let store = |stream: &str| {
                folder
                    .join("streams")
                    .join(format!("{stream}-{created_ns}"))
            };
            vfs.rename(&store(&old), &store(&new))
        });
        renaming.await.map_err(ApiError::restore_failed)
    }

    fn ensure_name_is_free(&self, name: &str) -> Result<(), ApiError> {
        match self.stream_assignment(name) {
            None => Ok(()),
            Some(_) => Err(ApiError::restore_failed(format!(
                "a stream {name} exists; give the orphan another name with `--as`"
            ))),
        }
    }

    async fn try_recover_orphan(self: &Arc<Self>, name: &str) -> Result<(), ApiError> {
        if !self.sync_assignments().await {
            return Err(
                ApiError::UNAVAILABLE.because("this server has no contact with the meta leader")
            );
        }
        let _no_sweep_meanwhile = self.orphans.lock().await;
        let (kept, created_ns) = self.find_orphan(name).await?;
        self.ensure_name_is_free(name)?;

        let stream = self.describe_orphan(&kept, name, created_ns).await;
        let stream = stream.map_err(ApiError::restore_failed)?;
        if let Some(error) = self.refuse_stream(&stream.assignment.config) {
            return Err(error);
        }
        self.move_back(kept, &stream)
            .await
            .map_err(ApiError::restore_failed)?;
        self.list_set_aside().await;

        let is_assigned = || {
            self.stream_assignment(name)
                .is_some_and(|found| found.created_ns == created_ns)
        };
        self.assign(MetaChange::AssignStream(stream.assignment), is_assigned)
            .await?;
        for consumer in stream.consumers.into_values() {
            let key = consumer.key();
            self.assign(MetaChange::AssignConsumer(consumer), || {
                self.consumer_assignment(&key).is_some()
            })
            .await?;
        }
        Ok(())
    }

    /// Finds the latest orphan with this name. The store of a replica whose log was lost counts too.
    async fn find_orphan(&self, name: &str) -> Result<(SetAside, u64), ApiError> {
        self.list_set_aside().await;
        let with_name = self.set_aside().into_iter().filter_map(|kept| {
            let named = kept.streams.iter().filter(|(stream, _)| stream == name);
            let created_ns = named.map(|(_, created_ns)| *created_ns).max()?;
            Some((kept, created_ns))
        });
        with_name
            .max_by_key(|(kept, created_ns)| (*created_ns, kept.reason == Reason::Orphaned))
            .ok_or_else(|| {
                let me = self.me();
                ApiError::restore_failed(format!(
                    "{me} has no orphan {name}; ask the server whose /healthz names it"
                ))
            })
    }

    /// Builds the assignments of an orphan. Its configuration and consumers are known only if a
    /// standalone server's list of streams was set aside with it.
    async fn describe_orphan(
        &self,
        kept: &SetAside,
        name: &str,
        created_ns: u64,
    ) -> Result<AssignedStream, WriteError> {
        let stream = name.to_owned();
        let reading = self.on_disk("read", kept.folder.clone(), move |vfs, folder| {
            Ok((read_assignments(vfs, folder), log_of(vfs, folder, &stream)?))
        });
        let (listed, log) = reading.await?;

        let known = listed
            .stream(name)
            .filter(|known| known.assignment.created_ns == created_ns);
        if let Some(known) = known {
            return Ok(hosted_by(self.me(), known.clone()));
        }

        // With the name of its old group, the stream applies that group's log when it opens.
        let group = match log.filter(|_| kept.reason == Reason::Orphaned) {
            Some(old) => GroupName::new(name_of(&old)),
            None => self.new_group_name("S", name),
        };
        let store = kept
            .folder
            .join("streams")
            .join(format!("{name}-{created_ns}"));
        let config = StreamConfig {
            name: name.to_owned(),
            subjects: self.stored_subjects(&store, name).await?,
            replicas: 1,
            ..StreamConfig::default()
        };
        let assignment = StreamAssignment {
            config,
            created_ns,
            group: RaftGroup::fresh(group, vec![self.me()]),
            asker: RequestOrigin::default(),
            revision: 0,
        };
        Ok(AssignedStream {
            assignment,
            consumers: [].into(),
        })
    }

    /// Returns the subjects of the messages in an intact store, or just `fallback` if they are too
    /// many or another stream has one.
    async fn stored_subjects(
        &self,
        store: &Path,
        fallback: &str,
    ) -> Result<Vec<String>, WriteError> {
        let (disk, folder) = (self.context.disk.clone(), store.to_owned());
        let inspecting = self
            .context
            .disk
            .run(store, move |_vfs| crate::store::inspect(&disk, &folder));
        let found = inspecting
            .await
            .map_err(|error| WriteError::other(error.to_string()))?;
        if let Some(damage) = found.damage {
            return Err(WriteError::damage(damage));
        }

        let is_taken = self.with_assignments(|assignments| {
            found
                .subjects
                .iter()
                .any(|subject| assignments.stream_of(subject).is_some())
        });
        Ok(
            if (1..=SUBJECTS_MAX).contains(&found.subjects.len()) && !is_taken {
                found.subjects
            } else {
                vec![fallback.to_owned()]
            },
        )
    }

    async fn move_back(&self, kept: SetAside, stream: &AssignedStream) -> Result<(), WriteError> {
        let (root, me) = (self.context.settings.folder.clone(), self.me());
        let consumers = stream.consumers.values();
        // The store moves last, so that an interrupted recovery can be repeated.
        let places: Vec<_> = consumers
            .map(|consumer| Holdings::of_consumer(&root, me, consumer))
            .chain([Holdings::of_stream(&root, me, &stream.assignment)])
            .flat_map(Holdings::places)
            .collect();

        let moving = move |vfs: &dyn Vfs, home: &Path| {
            for place in places
                .iter()
                .filter_map(|place| place.strip_prefix(home).ok())
            {
                let path = kept.folder.join(place);
                if vfs.exists(&path) {
                    bring_back(vfs, home, &kept, &path)?;
                }
            }
            remove_if_empty(vfs, &kept)
        };
        self.on_disk("move back into", root, moving).await
    }

    /// Proposes a change, through the leader if necessary, until `is_applied` holds.
    async fn assign(
        self: &Arc<Self>,
        change: MetaChange,
        is_applied: impl Fn() -> bool,
    ) -> Result<(), ApiError> {
        let deadline = Instant::now() + ASSIGN_LIMIT;
        while !is_applied() {
            if Instant::now() >= deadline || self.is_stopping() {
                return Err(ApiError::OUTCOME_UNKNOWN);
            }
            match self.change(change.clone()).await {
                Ok(()) => break,
                Err(ChangeError::NotLeader(_)) => {
                    self.propose_change(change.clone()).await;
                }
                Err(error) => tracing::debug!("an orphan is not assigned yet: {error}"),
            }
            sleep(ASSIGN_PAUSE).await;
        }
        Ok(())
    }
}

/// Reads the list of streams in `folder`. A missing or damaged list is empty.
fn read_assignments(vfs: &dyn Vfs, folder: &Path) -> Assignments {
    let file = vfs.open(&folder.join(ASSIGNMENTS), Open::Read);
    let bytes = file.and_then(|opened| opened.read_from(0));
    decode(ASSIGNMENTS, &bytes.unwrap_or_default()).unwrap_or_default()
}

/// Returns the assignments of a standalone server's stream as new ones for `server`.
fn hosted_by(server: ServerId, mut stream: AssignedStream) -> AssignedStream {
    let rehost =
        |group: &mut RaftGroup| *group = RaftGroup::fresh(group.name.clone(), vec![server]);
    rehost(&mut stream.assignment.group);
    for ConsumerAssignment {
        group, revision, ..
    } in stream.consumers.values_mut()
    {
        rehost(group);
        *revision = 0;
    }
    stream
}
