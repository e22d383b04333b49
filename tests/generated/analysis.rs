//! Asks `check` and `audit` about programs.

use std::{env, fs, io, process::Command};

use serde_json::Value;

use crate::{execution::stdout, program::Program};

/// The lints that predict a hang. Others may rightly object to a program that is free.
const LINTS: [&str; 2] = ["reentrant-lock", "guard-held-over-blocking-wait"];

const CLAIM: &str = r#"
[[claim]]
id = "pSEED"
title = "No reentry"
check = [{ kind = "lock-not-acquired-while", lock = "MSEED", within = "runSEED" }]
control = [{ edit = "runSEED", insert_at_start = "{ let a = MSEED.lock(); MSEED.lock(); }" }]
"#;

pub(crate) struct Answer {
    /// The highest level of a finding, if it is `warn` or `deny`.
    pub(crate) level: Option<&'static str>,
    pub(crate) verdict: String,
}

/// Analyses programs of one edition as the modules of a package.
pub(crate) fn answers(programs: &[Program]) -> io::Result<Vec<Answer>> {
    let folder = tempfile::tempdir()?;
    let write = |name: &str, text: String| fs::write(folder.path().join(name), text);
    let (mut root, mut audit) = (String::new(), "target.path = '.'".to_owned());
    for program in programs {
        write(&format!("p{}.rs", program.seed), program.source())?;
        root += &format!("pub mod p{};\n", program.seed);
        audit += &CLAIM.replace("SEED", &program.seed.to_string());
    }
    let package = "lib.path = 'lib.rs'\n[workspace]\n[package]\nname = 'generated'";
    write(
        "Cargo.toml",
        format!("{package}\nedition = '{}'", programs[0].edition),
    )?;
    write("lib.rs", root)?;
    write("audit.toml", audit)?;

    let tool = env::var("INTERLOCK_BINARY");
    let tool = tool
        .as_deref()
        .unwrap_or(env!("CARGO_BIN_EXE_cargo-interlock"));
    let run = |arguments: &str| {
        let mut command = Command::new(tool);
        command.current_dir(&folder).args(arguments.split(' '));
        command.args(["--format=json", "--jobs=1", "--target-dir=target"]);
        stdout(&mut command, &[0, 1, 3, 4])
    };
    let check = run("interlock check --no-cache -W guard-held-over-blocking-wait")?;
    let mut findings: Vec<Value> = check
        .lines()
        .map(serde_json::from_str)
        .collect::<Result<_, _>>()?;
    findings.retain(|finding| LINTS.iter().any(|lint| finding["lint"] == *lint));
    let audit: Value = serde_json::from_str(&run("interlock audit")?)?;

    let answer = |(idx, program): (usize, &Program)| {
        let (claim, file) = (&audit["claims"][idx], format!("p{}.rs", program.seed));
        assert_eq!(claim["id"], format!("p{}", program.seed));
        let own = findings.iter().filter(|it| it["primary"]["file"] == file);
        let is_found = |level: &&str| own.clone().any(|it| it["level"] == *level);
        let verdict = claim["verdict"].as_str().expect("a claim has a verdict");
        Answer {
            level: ["deny", "warn"].into_iter().find(is_found),
            verdict: verdict.to_owned(),
        }
    };
    Ok(programs.iter().enumerate().map(answer).collect())
}
