//! A file in which the executions of an explored test can leave a record. It has no name, because the
//! changes to any other are private.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::Path;

/// Makes `link` lead to an empty file, for as long as the result lives.
pub(super) fn lasting_file(link: &Path) -> File {
    let file = tempfile::tempfile().unwrap();
    let target = format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd());
    std::os::unix::fs::symlink(target, link).unwrap();
    file
}
