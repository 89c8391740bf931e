//! Holds the examples with which the help of each command ends. A test checks that they parse, and `make manual`
//! copies them to docs/reference/commands.md. Clap wraps lines of more than 100 characters.

pub(crate) const WORKER: &str = "Examples:
  # Join a cluster for the first time
  worker --join @alice.token

  # Join the same cluster again
  worker

  # Compute on this machine's GPUs too, and run the programs that jobs bring
  worker --gpu --programs

  # Start a second worker on this machine, which lies, to watch the cluster outvote it
  worker --join @alice.token --state-dir liar --name liar --misbehave wrong-always";

pub(crate) const PAUSE: &str = "Examples:
  # Get this machine back until you resume the worker
  worker pause

  # Get it back for two hours
  worker pause --for 2h

  # Pause only the worker or peer with this state directory
  worker pause --state-dir second";

pub(crate) const RESUME: &str = "Examples:
  # Lend this machine again
  worker resume";

pub(crate) const STATUS: &str = "Examples:
  # See what this machine computes
  worker status

  # Print the same for a script
  worker status --json";

pub(crate) const COMPUTE: &str = "Examples:
  # Compute a job, and write its value to a file
  worker compute jobs/pi-digits.toml --out pi.txt

  # Compute it on a GPU
  worker compute jobs/pi-digits.toml --gpu

  # Save the progress of a long job, so that the same command resumes after a crash
  worker compute my-job.toml --checkpoints progress --out value.txt";

pub(crate) const GPUS: &str = "Examples:
  # See which GPUs `worker --gpu` can use
  worker gpus";

pub(crate) const BENCH: &str = "Examples:
  # Measure the CPU and all GPUs
  worker bench

  # Measure the GPU with the index 0, beside one thread of the CPU
  worker bench --gpu 0 --threads 1";

pub(crate) const SCREEN: &str = "Examples:
  # Test all cores and GPUs for a minute
  worker screen --gpu

  # Run a short health check that prints one line
  worker screen --for 2s --format line

  # Plant a fault, to see how it is reported
  worker screen --for 10s --misbehave faulty-unit=core1,lane=3,once-in=1000000";

pub(crate) const COMPLETIONS: &str = "Examples:
  # Write the script for bash, and load it into this shell
  worker completions bash >worker.bash
  source worker.bash";
