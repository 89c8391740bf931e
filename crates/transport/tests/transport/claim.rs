//! Tests that a state directory can be locked only once at a time.

use transport::claim::claim;

#[test]
fn a_state_directory_is_taken_once_and_free_again_when_its_holder_ends() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let held = claim(folder.path()).expect("the directory is unlocked");
    let said = claim(folder.path()).expect_err("it is taken").to_string();
    let holder = format!("in use by the process {}", std::process::id());
    for part in [holder.as_str(), &folder.path().display().to_string(), "--state-dir"] {
        assert!(said.contains(part), "{part} is missing in: {said}");
    }
    drop(held);
    claim(folder.path()).expect("it is free again");
}
