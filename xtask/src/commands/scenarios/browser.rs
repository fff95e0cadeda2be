//! Shows a page of `status --html` to Chromium. Its pictures stay in `target/pages`.

use std::process::Command;

use dev::components::{Package, ensure_packages};

use crate::commands::{answer, expect};
use crate::documents::{in_tree, write};
use crate::error::Error;
use crate::progress::Progress;

const PACKAGES: &[Package] = &[
    Package { name: "chromium", file: "chromium" },
    Package { name: "fonts-dejavu-core", file: "/usr/share/fonts/truetype/dejavu/DejaVuSans.ttf" },
];
/// Has the page in three widths, and compares each with the JSON.
const FRAMES: &str = include_str!("frames.html");
/// The browser gets no network. Campaigns run as root, for whom it has no sandbox.
const BROWSER: &str = "--net chromium --headless --no-sandbox --disable-gpu --no-first-run --disable-background-networking \
    --disable-component-update --user-data-dir=profile --allow-file-access-from-files --hide-scrollbars";

/// Fails unless the page agrees with `json`, which is one status or a list of them. Returns the text that a reader sees.
pub fn show(name: &str, page: &str, json: &str, mut progress: &Progress) -> Result<String, Error> {
    ensure_packages(PACKAGES, &mut progress)?;
    let directory = in_tree("target/pages").join(name);
    std::fs::create_dir_all(&directory).map_err(|source| Error::File { path: directory.clone(), source })?;
    for (file, text) in
        [("page.html", page), ("frames.html", FRAMES), ("status.js", &format!("const all = [{json}].flat()"))]
    {
        write(&directory.join(file), text)?;
    }
    let browse = |flags: &[&str]| {
        answer(Command::new("unshare").args(BROWSER.split_whitespace()).args(flags).current_dir(&directory))
    };
    browse(&[
        "--screenshot=page.png",
        "--window-size=1000,1180",
        "--print-to-pdf=page.pdf",
        "--no-pdf-header-footer",
        "page.html",
    ])?;
    let document =
        browse(&["--screenshot=widths.png", "--window-size=2300,2300", "--dump-dom", "frames.html"])?;
    let result = document.rsplit_once("<pre hidden=\"\">").map_or("", |(_, result)| result);
    expect("the page agrees with the JSON", result.starts_with("agrees"), result)?;
    Ok(result.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&"))
}
