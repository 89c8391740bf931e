//! Tests that a state directory can be locked only once at a time.

use transport::state_lock::lock_state_dir;

#[test]
fn a_state_directory_is_taken_once_and_free_again_when_its_holder_ends() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let held = lock_state_dir(folder.path()).expect("the directory is unlocked");
    let message = lock_state_dir(folder.path()).expect_err("it is taken").to_string();
    let holder = format!("in use by the process {}", std::process::id());
    for part in [holder.as_str(), &folder.path().display().to_string(), "--state-dir"] {
        assert!(message.contains(part), "{part} is missing in: {message}");
    }
    drop(held);
    lock_state_dir(folder.path()).expect("it is free again");
}
