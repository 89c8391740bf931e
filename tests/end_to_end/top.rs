//! Tests that `coordinator top` leaves a terminal as it found it.

use std::process::Command;

use quorate_tests::{
    cluster::Cluster,
    process::{executable, run, succeeds},
};

/// A Python script that starts a command in a pseudo-terminal once for each way to end it. It prints the exit code,
/// whether the terminal's modes had changed, whether they are restored, and whether the screen is.
const ENDED_IN_EVERY_WAY: &str = r"
import os, pty, signal, subprocess, sys, termios
signal.alarm(120)
for end in (b'q', b'\x1b', b'\x03', signal.SIGINT, signal.SIGTERM, 'closed output'):
    keyboard, terminal = pty.openpty()
    modes = termios.tcgetattr(terminal)
    child = subprocess.Popen(sys.argv[1:], stdin=terminal, stdout=subprocess.PIPE)
    shown = b''
    while b'q quits' not in shown:
        shown += child.stdout.read1() or sys.exit('it ended too early')
    has_changed = termios.tcgetattr(terminal) != modes
    if isinstance(end, str):
        child.stdout.close()
        termios.tcsetwinsize(terminal, (30, 100))
    else:
        os.write(keyboard, end) if isinstance(end, bytes) else child.send_signal(end)
        shown += child.stdout.read()
    print(child.wait(), has_changed, termios.tcgetattr(terminal) == modes, shown.endswith(b'\x1b[?25h\x1b[?1049l'))
";

#[test]
fn the_terminal_is_restored_after_a_key_a_signal_and_an_error() {
    let cluster = Cluster::start();
    let mut python = Command::new("python3");
    python.args(["-c", ENDED_IN_EVERY_WAY]).arg(executable("quorate-gateway"));
    python.args(["top", "--coordinator", cluster.address(), "--state-dir"]).arg(cluster.state_dir());
    let by_key = "0 True True True";
    let by_signal = "130 True True True";
    let printed = succeeds(&run(&mut python));
    assert_eq!(
        printed.lines().collect::<Vec<_>>(),
        [by_key, by_key, by_key, by_signal, by_signal, "6 True True False"]
    );
}
