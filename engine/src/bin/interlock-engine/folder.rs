//! The `folder` command, which examines and repairs the data directory of a stopped server.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use interlock_engine::core::names::{ServerId, refuse_name};
use interlock_engine::disk::{Disk, StandardVfs};
use interlock_engine::folder::{
    self, Finding, FolderError, FolderLock, Form, Identity, Inspection,
};
use interlock_sync::time::WallClock;

use crate::args::{self, AdoptArgs, FolderCommand, RepairArgs};

/// Runs a `folder` subcommand.
pub(crate) async fn run(command: FolderCommand) -> anyhow::Result<()> {
    match command {
        FolderCommand::Inspect { dir } => {
            let _lock = lock(&dir)?;
            let inspection = inspect(&dir).await?;
            print(&dir, &inspection);
            let n_damaged = inspection
                .findings()
                .filter(|found| found.state.is_err())
                .count();
            ensure!(
                n_damaged == 0,
                "{n_damaged} damaged; see `interlock-engine folder repair {}`",
                dir.display()
            );
            Ok(())
        }
        FolderCommand::Adopt(args) => adopt(&args),
        FolderCommand::Repair(args) => repair(&args).await,
    }
}

/// Locks a data directory. An empty one is accepted, since it may replace a lost disk.
fn lock(dir: &Path) -> anyhow::Result<FolderLock> {
    let lock = FolderLock::acquire(dir)?;
    let is_empty = std::fs::read_dir(dir)?
        .all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found"));
    let is_data = [
        "identity",
        "assignments",
        "meta",
        "streams",
        "accept-loss",
        "restored",
    ]
    .iter()
    .any(|name| dir.join(name).exists());
    ensure!(
        is_data || is_empty,
        "{} is no data directory; give the one that `data` names in the configuration",
        dir.display()
    );
    Ok(lock)
}

async fn inspect(dir: &Path) -> Result<Inspection, FolderError> {
    folder::inspect(Arc::new(StandardVfs), dir).await
}

fn print(dir: &Path, inspection: &Inspection) {
    match &inspection.identity {
        Some(identity) => println!("{} belongs to {identity}", dir.display()),
        None => println!("{} has no identity yet", dir.display()),
    }
    for Finding { path, state, .. } in inspection.findings() {
        let name = path.strip_prefix(dir).unwrap_or(path).display();
        match state {
            Ok(contents) => println!("{name}: {contents}"),
            Err(damage) => println!("{name}: DAMAGED: {damage}"),
        }
    }
    for kept in &inspection.set_aside {
        println!("{kept}");
    }
}

fn adopt(args: &AdoptArgs) -> anyhow::Result<()> {
    let _lock = lock(&args.dir)?;
    let old = match Identity::read(&StandardVfs, &args.dir) {
        Err(FolderError::Malformed { .. }) => None,
        read => read?,
    };
    let form = args.form.map(|form| match form {
        args::Form::Alone => Form::Alone,
        args::Form::Member => Form::Member,
    });
    let needs = |flag: &str| format!("the directory has no identity, so `{flag}` is needed");
    let old = old.as_ref();
    let identity = Identity {
        cluster: args
            .cluster
            .clone()
            .or(old.map(|old| old.cluster.clone()))
            .with_context(|| needs("--cluster"))?,
        server: args
            .server
            .map(ServerId)
            .or(old.map(|old| old.server))
            .with_context(|| needs("--server"))?,
        form: form
            .or(old.map(|old| old.form))
            .with_context(|| needs("--as"))?,
    };
    if let Some(problem) = refuse_name(&identity.cluster) {
        bail!("`--cluster`: {problem}");
    }

    let kept = folder::adopt(
        &StandardVfs,
        &args.dir,
        &identity,
        WallClock::system().now_ns(),
    )?;
    println!("{} belongs to {identity}", args.dir.display());
    let all = folder::list_set_aside(&StandardVfs, &args.dir)?;
    if let Some(moved) = all
        .iter()
        .find(|found| Some(&found.folder) == kept.as_ref())
    {
        println!("{moved}");
    }
    Ok(())
}

async fn repair(args: &RepairArgs) -> anyhow::Result<()> {
    let dir = &args.dir;
    let _lock = lock(dir)?;
    let inspection = inspect(dir).await?;
    if args.restored {
        folder::mark_restored(&StandardVfs, dir)?;
        println!("the raft logs catch up with their peers before they vote");
    }

    let mut n_left = 0;
    for found in inspection.findings() {
        let (Err(damage), path) = (&found.state, found.path.display()) else {
            continue;
        };
        if found.is_replicated {
            println!("{path}: the server rebuilds it from its peers at the next start");
        } else if !args.accept_loss {
            println!("{path}: no other server has a copy: {damage}");
            n_left += 1;
        } else if !found.path.exists() {
            println!("{path}: the stream starts empty");
        } else if inspection.stores.contains(found) {
            repair_store(dir, &found.path)?;
        } else {
            folder::discard(&StandardVfs, dir, &found.path, WallClock::system().now_ns())?;
            let outcome = if inspection.logs.contains(found) {
                "the replica goes on from its other files"
            } else {
                "the next start lists the streams as orphans"
            };
            println!("{path}: set aside; {outcome}");
        }
    }

    ensure!(
        n_left == 0,
        "{n_left} not repaired; restore a backup, or add `--accept-loss` to keep what is intact"
    );
    if args.accept_loss {
        folder::accept_loss(&StandardVfs, dir)?;
        println!("the next start gives up the data that no server has any more");
        if !args.restored && inspection.findings().next().is_none() {
            println!(
                "a majority of such empty servers founds a new cluster; add `--restored` if \
                 another server has data"
            );
        }
    } else if inspection.findings().all(|found| found.state.is_ok()) {
        println!("nothing is damaged");
    }
    Ok(())
}

fn repair_store(dir: &Path, store: &Path) -> anyhow::Result<()> {
    let now_ns = WallClock::system().now_ns();
    let repair = folder::repair_stream(&Disk::standard(), dir, store, now_ns)?;
    let lost: Vec<String> = repair
        .lost
        .iter()
        .map(|range| format!("{} to {}", range.start(), range.end()))
        .collect();
    let lost = if lost.is_empty() {
        "none known".to_owned()
    } else {
        lost.join(", ")
    };
    println!(
        "{}: {} messages kept; lost sequences: {lost}",
        store.display(),
        repair.n_kept
    );
    Ok(())
}
