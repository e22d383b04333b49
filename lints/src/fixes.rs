//! Source edits that remove a finding.
