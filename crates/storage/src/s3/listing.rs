//! The lists of a bucket: its objects, and those that a delete marker hides.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use http::Method;
use roxmltree::Node;

use super::Bucket;
use super::request::{Request, child};
use crate::{Address, Object, StorageError, place_of_backup};

/// With 1000 objects on each, more than any folder of backups has.
const MOST_PAGES: usize = 200;
/// A search for backups in other folders reads this many pages of each folder.
const MOST_SEARCHED_PAGES: usize = 5;

/// One of the requests that list a bucket page by page.
struct Listing {
    action: &'static str,
    query: (&'static str, &'static str),
    /// The root element of a page.
    root: &'static str,
    /// The elements that say where the next page begins, each with the parameter that asks for that page.
    markers: &'static [(&'static str, &'static str)],
}

const OBJECTS: Listing = Listing {
    action: "list objects",
    query: ("list-type", "2"),
    root: "ListBucketResult",
    markers: &[("NextContinuationToken", "continuation-token")],
};

const VERSIONS: Listing = Listing {
    action: "list the versions of objects",
    query: ("versions", ""),
    root: "ListVersionsResult",
    markers: &[("NextKeyMarker", "key-marker"), ("NextVersionIdMarker", "version-id-marker")],
};

impl Bucket {
    pub async fn list(&self, folder: Option<&str>, limit: Duration) -> Result<Vec<Object>, StorageError> {
        let mut objects = Vec::new();
        self.read_folder(&OBJECTS, folder, limit, |entry| {
            objects.extend(self.object(entry).filter(|_| entry.has_tag_name("Contents")));
        })
        .await?;
        Ok(objects)
    }

    pub async fn list_hidden(
        &self,
        folder: Option<&str>,
        limit: Duration,
    ) -> Result<Vec<Object>, StorageError> {
        let (mut newest, mut deleted) = (BTreeMap::new(), BTreeSet::new());
        // The versions of an object are listed from the newest to the oldest.
        let listed = self.read_folder(&VERSIONS, folder, limit, |entry| {
            let Some(object) = self.object(entry) else { return };
            if entry.has_tag_name("Version") {
                let version = child(entry, "VersionId").map(String::from);
                newest.entry(object.path()).or_insert(Object { version, ..object });
            } else if entry.has_tag_name("DeleteMarker") && child(entry, "IsLatest") == Some("true") {
                deleted.insert(object.path());
            }
        });
        match listed.await {
            // The server knows no versions.
            Err(StorageError::Refused { status: 405 | 501, .. }) => Ok(Vec::new()),
            listed => listed.map(|()| deleted.iter().filter_map(|path| newest.remove(path)).collect()),
        }
    }

    /// Searches below this folder, then below the one above it, then the whole bucket.
    pub async fn other_places(&self, limit: Duration) -> Vec<Address> {
        let above = self.prefix.trim_end_matches('/').rfind('/').map_or("", |end| &self.prefix[..=end]);
        let mut prefixes = vec![self.prefix.as_str(), above, ""];
        prefixes.dedup();
        let mut places = BTreeSet::new();
        for prefix in prefixes {
            // Credentials need not have the right to list other folders.
            let _ = self
                .read_pages(&OBJECTS, prefix, MOST_SEARCHED_PAGES, limit, |entry| {
                    let place = child(entry, "Key").and_then(place_of_backup);
                    places.extend(place.filter(|place| *place != self.prefix).map(String::from));
                })
                .await;
            if !places.is_empty() {
                break;
            }
        }
        places.into_iter().map(|prefix| Address::S3 { bucket: self.name.clone(), prefix }).collect()
    }

    fn object(&self, entry: Node<'_, '_>) -> Option<Object> {
        let size = child(entry, "Size").map_or(Ok(0), str::parse).ok()?;
        Object::at(child(entry, "Key")?.strip_prefix(&self.prefix)?, size)
    }

    async fn read_folder(
        &self,
        listing: &Listing,
        folder: Option<&str>,
        limit: Duration,
        on_entry: impl FnMut(Node<'_, '_>),
    ) -> Result<(), StorageError> {
        let prefix = folder.map_or_else(|| self.prefix.clone(), |folder| format!("{}{folder}/", self.prefix));
        let is_complete = self.read_pages(listing, &prefix, MOST_PAGES, limit, on_entry).await;
        if is_complete.map_err(|e| self.explained(e))? {
            return Ok(());
        }
        Err(self.client.odd(format!(
            "the folder has more than {MOST_PAGES} pages of objects; use one for backups alone"
        )))
    }

    /// If the address of the server has the bucket's name too, the server takes a list for the request of an object.
    fn explained(&self, error: StorageError) -> StorageError {
        let is_for_object = match &error {
            StorageError::Refused { code, region: None, .. } => {
                ["NoSuchKey", "InvalidRequest", "InvalidArgument", "BadRequest"].contains(&code.as_str())
            }
            _ => false,
        };
        if is_for_object && self.client.settings.repeats_bucket {
            return StorageError::BucketTwice { bucket: self.name.clone() };
        }
        error
    }

    /// Returns whether the last page was reached.
    async fn read_pages(
        &self,
        listing: &Listing,
        prefix: &str,
        most_pages: usize,
        limit: Duration,
        mut on_entry: impl FnMut(Node<'_, '_>),
    ) -> Result<bool, StorageError> {
        let (client, mut markers) = (&self.client, Vec::<(&str, String)>::new());
        for _ in 0..most_pages {
            let mut request =
                Request::new(listing.action, Method::GET, "", &[listing.query, ("prefix", prefix)]);
            request.query.extend(markers.iter().map(|(parameter, value)| (*parameter, value.as_str())));
            let (_, text) = client.within(limit, client.exchange(&request)).await??;
            // A server that knows no versions may answer with its list of objects, which hides nothing.
            let page = match client.document(&text, listing.root) {
                Err(_) if client.document(&text, OBJECTS.root).is_ok() => return Ok(true),
                page => page?,
            };
            let page = page.root_element();
            page.children().for_each(&mut on_entry);
            if child(page, "IsTruncated") != Some("true") {
                return Ok(true);
            }
            let next = listing.markers.iter();
            let next: Vec<_> = next
                .filter_map(|(element, parameter)| Some((*parameter, child(page, element)?.to_owned())))
                .collect();
            if next.is_empty() || next == markers {
                return Err(client.odd("its list of objects is incomplete, and names no next page"));
            }
            markers = next;
        }
        Ok(false)
    }
}
