//! Names the images in an image archive, from the archive's first bytes.

use serde::{Deserialize, Serialize};

/// The archives of `bundle create` have their table within this many bytes.
pub const IMAGE_TABLE_BYTES: usize = 64 << 10;
/// The table that Docker reads.
const TABLE: &str = "manifest.json";

/// An image in an archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedImage {
    /// Its name with the tag.
    pub reference: String,
    /// The SHA-256 of its configuration in hexadecimal digits, by which container runtimes identify it.
    pub id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Row {
    config: String,
    repo_tags: Vec<String>,
}

/// All images of the archive that begins with these bytes. `None` if its table comes later, or an image has no name.
pub fn archived_images(beginning: &[u8]) -> Option<Vec<ArchivedImage>> {
    let mut archive = tar::Archive::new(beginning);
    let mut entries = archive.entries().ok()?.map_while(Result::ok);
    let rows: Vec<Row> =
        serde_json::from_reader(entries.find(|it| *it.path_bytes() == *TABLE.as_bytes())?).ok()?;
    let mut images = Vec::new();
    for Row { config, repo_tags } in rows {
        let id = config.strip_prefix("blobs/sha256/").filter(|_| !repo_tags.is_empty())?;
        images.extend(repo_tags.into_iter().map(|reference| ArchivedImage { reference, id: id.to_owned() }));
    }
    (!images.is_empty()).then_some(images)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn images(files: &[(&str, &str)]) -> Option<Vec<String>> {
        let mut archive = tar::Builder::new(Vec::new());
        for (path, content) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, content.as_bytes()).unwrap();
        }
        let mut bytes = archive.into_inner().unwrap();
        bytes.truncate(IMAGE_TABLE_BYTES);
        Some(archived_images(&bytes)?.iter().map(|it| format!("{} {}", it.reference, it.id)).collect())
    }

    #[test]
    fn only_an_early_and_complete_table_names_the_images() {
        let table = (TABLE, r#"[{"Config": "blobs/sha256/ab", "RepoTags": ["a:1", "a:2"]}]"#);
        let layer = ("blobs/sha256/cd", &*"x".repeat(IMAGE_TABLE_BYTES));
        assert_eq!(images(&[("index.json", "{}"), table, layer]).unwrap(), ["a:1 ab", "a:2 ab"]);
        assert_eq!(images(&[layer, table]), None);
        for other in [
            "[]",
            r#"[{"Config": "blobs/sha256/ab", "RepoTags": []}]"#,
            r#"[{"Config": "ab.json", "RepoTags": ["a:1"]}]"#,
        ] {
            assert_eq!(images(&[(TABLE, other)]), None, "{other}");
        }
    }
}
