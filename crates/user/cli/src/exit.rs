//! Defines the exit codes of both executables. Their help prints this table.

/// Success, or the answer is true.
pub const DONE: u8 = 0;
/// The answer is false, a proof failed, or an invariant is violated.
pub const FALSE: u8 = 1;
/// A usage or input error, or the answer is neither true nor false.
pub const NEITHER: u8 = 2;
/// Some tasks are undecided or failed, or the value was removed.
pub const INCOMPLETE: u8 = 3;
pub const UNREACHABLE: u8 = 4;
/// The coordinator refused the request.
pub const REFUSED: u8 = 5;
/// A file error, or too little memory.
pub const FILES: u8 = 6;
/// This machine computes wrong results.
pub const BROKEN: u8 = 7;
/// Ctrl-C.
pub const INTERRUPTED: u8 = 130;

/// The table in `--help`. A line that begins with a command gives the code's meaning for that command.
pub(crate) const HELP: &str = "Exit codes:
    0  The command succeeded.
       `ask`: the statement is true.
       `verify`: the certificate holds, or the digits are right.
       `screen`: every core and GPU passes.
    1  What was tested is false or faulty.
       `ask`: the statement is false.
       `verify`, `ledger`: the certificate or the ledger does not hold.
       `verify`, `submit`: a file of digits is wrong.
       `screen`: a core or a GPU fails.
       `simulate`: an invariant is violated.
    2  The usage is wrong, or a token, a job file or a GPU cannot be used.
       `ask`: the answer is neither true nor false. A successful `find` also exits with 2.
    3  The job ended, but a task has no accepted value, a run was refused, or the value was removed.
       `screen`: nothing fails, but a verdict is unknown or the screening could not run.
       `check`: the job's program failed, or gave two different results.
       `revoke`: the key is banned, but its coordinator could not be taken out of the group.
       `worker pause`, `worker resume`: the worker has not stopped yet, or stays paused on battery.
    4  The coordinator cannot be reached, or the cluster has no leader.
       `worker pause`, `worker resume`, `worker status`: no worker runs, or one does not answer.
       `lock`: the lock was lost, and the command was stopped. Otherwise `lock` passes on the command's code.
    5  The coordinator refused the request.
       `lock`: the lock was not free within --wait.
    6  A file cannot be read or written.
       `verify`: this machine could not compute a task again, so the certificate is not checked.
       `worker`: this machine has too little memory.
    7  `worker`: this machine computes wrongly.
  130  The command was interrupted by Ctrl-C.";
