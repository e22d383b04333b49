//! `init --ci`: writes the job for a CI service.

use std::path::Path;

use interlock_reports::internal::NextCommand;

use crate::args::CiService;
use crate::ending::print_next;
use crate::exit_code::{Outcome, UsageError};
use crate::git::{path_in_repository, repository_root};
use crate::output::{print_stderr, refuse_committed_links, write_file};

/// The word in a recipe for the workspace's folder.
const FOLDER: &str = "FOLDER";

const GITHUB: &str = "\
on: [push, pull_request]
jobs:
  interlock:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # an audit may put back the code of an earlier commit
      - uses: OWNER/REPO@REV
        with:
          ci: true
          working-directory: FOLDER
";

const GITLAB: &str = "\
interlock:
  image: rust:1.100
  rules:
    - if: $CI_PIPELINE_SOURCE == 'merge_request_event'
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  variables:
    GIT_DEPTH: 0
    CARGO_INSTALL_ROOT: $CI_PROJECT_DIR/target/tools
    WORKSPACE: FOLDER
  cache:
    key: interlock
    paths: [target/tools]
    when: always
  script:
    - cargo +$RUST_VERSION install --locked --git https://github.com/OWNER/REPO --rev REV
    - export PATH=\"$CARGO_INSTALL_ROOT/bin:$PATH\" OUT=\"$CI_PROJECT_DIR/target/interlock-ci\"
    - cd \"$WORKSPACE\"
    - cargo-interlock ci --since \"$CI_MERGE_REQUEST_DIFF_BASE_SHA\" --format human --format \"html=$OUT/index.html\" --format junit=\"$OUT\"/junit.xml
  artifacts:
    when: always
    expose_as: interlock
    paths: [target/interlock-ci/index.html]
    reports:
      junit: target/interlock-ci/junit.xml
";

/// Writes the job for the workspace at `root`. No file is replaced.
pub(crate) fn init(root: &Path, service: CiService) -> anyhow::Result<Outcome> {
    let top = repository_root(root).unwrap_or(root);
    let pipeline = top.join(".gitlab-ci.yml");
    let has_job = std::fs::read_to_string(&pipeline)
        .is_ok_and(|text| text.lines().any(|line| line.trim_end() == "interlock:"));
    let has_pipeline = pipeline.symlink_metadata().is_ok() && !has_job;
    let (name, recipe) = match service {
        CiService::Github => (".github/workflows/interlock.yml", GITHUB),
        CiService::Gitlab if has_pipeline => (".gitlab/interlock.yml", GITLAB),
        CiService::Gitlab => (".gitlab-ci.yml", GITLAB),
    };
    let file = top.join(name);
    if file.symlink_metadata().is_ok() {
        return Err(UsageError(format!(
            "{} exists already, and stays as it is",
            file.display()
        ))
        .into());
    }
    refuse_committed_links(&file)?;

    let manifest = path_in_repository(root, "Cargo.toml").unwrap_or_default();
    let folder = manifest.rsplit_once('/').map_or(".", |(folder, _)| folder);
    write_file(
        &file,
        &recipe.replace(FOLDER, &format!("'{}'", folder.replace('\'', "''"))),
    )?;
    print_stderr(&format!(
        "wrote {}; replace OWNER/REPO and REV with your copy of this tool and its tag",
        file.display()
    ));
    if matches!(service, CiService::Gitlab) && has_pipeline {
        print_stderr(&format!(
            "note: add `{name}` to the list `include` of .gitlab-ci.yml"
        ));
    }
    print_next(&NextCommand::new(
        "to try the job here",
        "cargo interlock ci",
    ));
    Ok(Outcome::Clean)
}
