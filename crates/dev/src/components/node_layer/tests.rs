use std::fs;

use super::super::news::follow;
use super::super::test_directory::TestDirectory;
use super::*;

#[test]
fn a_tree_that_has_changed_since_it_was_made_is_not_used() {
    let directory = TestDirectory::new();
    let of = || directory.0.clone();
    let programs =
        NodePrograms { kubernetes: of(), containerd: of(), runc: of(), etcd: of(), cni_plugins: of() };
    for NodeFile { path, content } in node_files(&programs, "pause") {
        if let NodeContent::Program(program) = content {
            fs::write(program, path).expect("a program");
        }
    }
    let ensure = || {
        follow(&mut |_: &str| (), |reporter| {
            ensure_published(&Cache::new(&directory.0.join("cache"), reporter), "v1.37.0", &programs, "pause")
        })
    };
    let root = ensure().expect("a tree");
    assert_eq!(ensure().expect("the same tree"), root);
    for path in ["usr/local/bin/runc", "usr/lib/systemd/system/kubelet.service"] {
        let path = root.join(path);
        let content = fs::read(&path).expect("a file of the tree");
        // Replace the file instead of writing to it, because the tree hard-links its programs to their source
        // directories.
        fs::remove_file(&path).and_then(|()| fs::write(&path, "changed")).expect("another file");
        let refused = ensure().expect_err("no tree").to_string();
        assert!(refused.contains("has changed") && refused.contains("v1.37.0-"), "{refused}");
        fs::write(&path, content).expect("the file as it was");
    }
    assert!(ensure().is_ok());
}
