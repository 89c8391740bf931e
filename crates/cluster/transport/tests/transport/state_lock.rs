//! Tests that a state directory can be locked only once at a time.

use transport::state_lock::lock_state_dir;

#[test]
fn a_state_directory_is_locked_until_the_lock_is_dropped() {
    let directory = tempfile::tempdir().expect("a temporary folder");
    let held = lock_state_dir(directory.path()).expect("the directory is unlocked");
    let message = lock_state_dir(directory.path()).expect_err("it is taken").to_string();
    let holder = format!("in use by the process {}", std::process::id());
    for part in [holder.as_str(), &directory.path().display().to_string(), "--state-dir"] {
        assert!(message.contains(part), "{part} is missing in: {message}");
    }
    drop(held);
    lock_state_dir(directory.path()).expect("it is free again");
}
