//! Plays the download servers on a machine's loopback address, from [`Item::Sites`](super::luggage::Item::Sites).

use dev::machine::Machine;

use super::stage::Stage;
use crate::error::Error;

/// Starts the server, and prints its address. The server writes its CA beside the files, and ends when its input does.
const SERVE: &str = "set -e
    cp --recursive --symbolic-link /luggage/sites /root/sites
    cp --remove-destination /luggage/sites/pins /root/sites/pins
    systemd-run --quiet --unit sites sh -c 'sleep infinity | /luggage/publisher /root/sites >/root/sites/url'
    until test -s /root/sites/url; do systemctl is-active --quiet sites; sleep 1; done
    cat /root/sites/url";

/// Starts the server on the machine, and returns its URL.
pub fn serve(stage: &Stage<'_>, machine: &Machine) -> Result<String, Error> {
    Ok(stage.step(machine, "the servers are up", SERVE)?.trim().to_owned())
}

/// Returns the command with the settings that make it download from the server at `url`.
pub fn with_mirror(command: &str, url: &str) -> String {
    format!(
        "SSL_CERT_FILE=/root/sites/ca.pem {command} --mirror {url} --trusted-root /root/sites/trusted_root.json \
         --pins /root/sites/pins"
    )
}
