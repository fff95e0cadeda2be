//! Files, users and ownership.

pub mod change;
pub mod etcd_user;
pub(crate) mod files;
pub mod former_copy;
pub mod kept_file;
pub mod replacement;
pub mod selinux;
pub(crate) mod system_users;
