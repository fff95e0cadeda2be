//! Access to the host that the program runs on: [`Observe`] inspects it, and [`Host`] changes it.
//!
//! This crate holds the only file writer ([`files`]), the only command runner ([`commands`]) and the common
//! form of all errors ([`diagnostic`]). It knows nothing about Kubernetes.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

pub mod action;
pub mod commands;
pub mod diagnostic;
pub mod error;
pub mod facts;
pub mod failed_reads;
#[cfg_attr(windows, path = "files/windows.rs")]
pub mod files;
pub mod foreground;
pub mod go_program;
#[cfg_attr(windows, path = "local/windows.rs")]
pub mod local;
pub mod mutation;
#[cfg_attr(windows, path = "win32/os_text.rs")]
pub mod os_text;
pub mod pace;
pub mod packages;
pub mod packet_filter;
pub mod parallel;
#[cfg_attr(windows, path = "win32/portable.rs")]
pub mod portable;
pub mod probe;
pub mod recent_units;
pub mod secret;
pub mod service;
pub mod text;
pub mod watched;
pub mod windows;

#[cfg(unix)]
mod leftovers;
mod nearest;
mod observe;
mod pinned_file;
mod shell_word;
mod temporary_names;
#[cfg(windows)]
mod win32;

pub use diagnostic::{Code, Diagnostic, Explain};
pub use error::HostError;
pub use nearest::nearest;
pub use observe::{
    FileInfo, FileKind, Host, KeepTop, ListenError, Lock, Observe, SMALL_FILE_LIMIT, TEXT_LIMIT, UnmountFlags,
};
pub use pinned_file::PinnedFile;
pub use secret::Secret;
pub use shell_word::ShellWord;
pub use temporary_names::is_temporary;
