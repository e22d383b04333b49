//! Places, names, digests and the analyses of a workspace, which know nothing of claims.

pub(crate) mod analysis;
pub(crate) mod built_files;
pub(crate) mod callee;
pub(crate) mod digests;
pub(crate) mod evidence;
pub(crate) mod item_head;
pub(crate) mod nearest;
pub(crate) mod place;
pub(crate) mod points;
pub(crate) mod remark;
pub(crate) mod traversal;
pub(crate) mod words;
