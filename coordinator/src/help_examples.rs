//! Holds the examples with which the help of each command ends. A test checks that they parse, and `make manual`
//! copies them to docs/reference/commands.md. Clap wraps lines of more than 100 characters.

pub(crate) const COORDINATOR: &str = r#"Examples:
  # Have three workers on this machine agree on a million decimals of pi
  coordinator submit pi-digits

  # Check the certificate of that result
  coordinator verify results/pi-digits

  # Print the decimals of any constant
  coordinator digits "exp(pi)" 1000

  # Ask a question
  coordinator ask "is_prime(2^61 - 1)"

  # Found a cluster that your other machines can join
  coordinator peer"#;

pub(crate) const SUBMIT: &str = r#"Examples:
  # Run a ready-made job, and write its results to results/pi-digits
  coordinator submit pi-digits

  # Run your own job on a remote cluster
  coordinator submit my-job.toml --coordinator @client.token

  # Submit a long job, and fetch its results later with `coordinator result`
  coordinator submit my-job.toml --detach

  # Evaluate a list of expressions from standard input
  echo "2^64 + 1" | coordinator submit -

  # Watch honest workers outvote a liar
  coordinator submit range-conjectures --embedded --embedded-liar"#;

pub(crate) const ASK: &str = r#"Examples:
  # Test a statement; this one is true, so the exit code is 0
  coordinator ask "is_prime(2^61 - 1)"

  # Test a conjecture on a range; this one has a counterexample, so the exit code is 1
  coordinator ask "for n in 0..=100: is_prime(n^2 + n + 41)"

  # Search a range; the answer is a list of hits, so the exit code is 2
  coordinator ask "find n in 1..=100: is_prime(2^n - 1)"

  # Print a table of values, and keep a report on it in the folder sigma
  coordinator ask "table(n in 1..=1000: sigma(n))" --out sigma"#;

pub(crate) const DIGITS: &str = r#"Examples:
  # Print 5,000 decimals of pi
  coordinator digits pi 5000

  # Write a million decimals to a file, and keep their certificate in the folder proof
  coordinator digits "exp(pi)" 1e6 --out proof >digits.txt

  # Compute both sides of an identity, which must agree in every decimal
  coordinator digits pi 10_000 --equals "16*atan(1/5) - 4*atan(1/239)""#;

pub(crate) const VERIFY: &str = "Examples:
  # Check the certificate, the value and the output files of a job
  coordinator verify results/pi-digits

  # Trust no worker, and compute a random sample of the job again
  coordinator verify results/twin-primes --recheck --sample 80

  # Answer the job's statements again, with none of the workers' rewrites and sieves
  coordinator verify results/twin-primes --recheck --plain

  # Check a file of digits, whose first digits tell the constant
  coordinator verify pi.txt

  # Compute every decimal, because you distrust the file's author
  coordinator verify pi.txt --method computation";

pub(crate) const SCREEN: &str = r#"Examples:
  # Test all workers for ten minutes
  coordinator screen

  # Test one rack for an hour, with the tasks of your own job
  coordinator screen --for 1h --names "rack7-*" --job my-job.toml

  # Test whenever the cluster has no other work, until Ctrl-C
  coordinator screen --idle"#;

pub(crate) const CHECK: &str = "Examples:
  # Find the errors in a job file, and see what the job will cost
  coordinator check my-job.toml

  # See what the third run of a job's program writes
  coordinator check prime-count --run 3";

pub(crate) const EXAMPLE: &str = "Examples:
  # List the ready-made jobs
  coordinator example

  # Copy one, as the beginning of your own job
  coordinator example e-digits >my-job.toml";

pub(crate) const STATUS: &str = "Examples:
  # List the jobs of this machine's coordinator
  coordinator status

  # List all jobs of a remote cluster, for a script
  coordinator status --json --coordinator @client.token";

pub(crate) const WATCH: &str = "Examples:
  # Follow a job again after Ctrl-C or --detach
  coordinator watch pi-digits

  # Print the agreed values below team/, and then their changes
  coordinator watch team/";

pub(crate) const RESULT: &str = "Examples:
  # Write the results to results/pi-digits
  coordinator result pi-digits

  # Name the job by the beginning of its id, and choose the folder
  coordinator result 3fa9c2 --out pi";

pub(crate) const OPEN: &str = "Examples:
  # Open the overview of the cluster
  coordinator open

  # Open the page of one job
  coordinator open pi-digits

  # Print an address at which others can watch, and change nothing
  coordinator open --read-only";

pub(crate) const TOP: &str = "Examples:
  # Watch the cluster of this machine's coordinator
  coordinator top";

pub(crate) const PAUSE: &str = "Examples:
  # Free the workers for something more urgent
  coordinator pause pi-digits";

pub(crate) const RESUME: &str = "Examples:
  # Continue the job where it was paused
  coordinator resume pi-digits";

pub(crate) const ABANDON: &str = "Examples:
  # Stop two jobs
  coordinator abandon pi-digits e-digits";

pub(crate) const FORGET: &str = "Examples:
  # Fetch the results, and then free their space on the coordinator
  coordinator result pi-digits
  coordinator forget pi-digits";

pub(crate) const SERVE: &str = "Examples:
  # Serve this machine only, with the web page
  coordinator serve --http 127.0.0.1:7680

  # Serve other machines, which know this one as big.example.org
  coordinator serve --listen 0.0.0.0:7676 --advertise big.example.org:7676

  # Join a group of coordinators, with a token from `coordinator token --coordinator`
  coordinator serve --listen 0.0.0.0:7676 --join @coordinators.token";

pub(crate) const PEER: &str = "Examples:
  # Found a cluster on the first machine
  coordinator peer

  # In a second terminal there, print a token for the other machines
  coordinator token --peer >peer.token

  # Join from another machine, and compute on its GPUs too
  coordinator peer --join @peer.token --gpu

  # Join from a laptop, which shall never coordinate
  coordinator peer --join @peer.token --role spare";

pub(crate) const TOKEN: &str = "Examples:
  # Let Alice's workers join during the next week
  coordinator token --operator alice --expires 7days >alice.token

  # Let Bob submit jobs from his machine
  coordinator token --operator bob --client >bob.token

  # Let your own machines join as peers
  coordinator token --peer >peer.token

  # List the tokens that are still valid
  coordinator token --list";

pub(crate) const MEMBERS: &str = "Examples:
  # See who leads, who votes, and who lags behind
  coordinator members

  # List all peers with their roles, for a script
  coordinator members --peers --json";

pub(crate) const MEMBERS_REMOVE: &str = "Examples:
  # Remove a member whose machine is gone for good
  coordinator members remove 10.0.0.3:7676";

pub(crate) const MEMBERS_LEAD: &str = "Examples:
  # Hand the leadership to the peer called ada
  coordinator members lead ada";

pub(crate) const MEMBERS_FIND: &str = "Examples:
  # Name the new address of another member
  coordinator members find 192.168.7.12:7676";

pub(crate) const MEMBERS_PROMOTE: &str = "Examples:
  # Let a member vote that has only kept a copy of the ledger
  coordinator members promote 10.0.0.4:7676";

pub(crate) const PROBE: &str = "Examples:
  # Test whether the coordinator is alive, or must be restarted
  coordinator probe

  # Test whether it has caught up, so that the next member may be restarted
  coordinator probe --ready";

pub(crate) const BACKUP: &str = "Examples:
  # Copy the state, and check the copy
  coordinator backup monday
  coordinator ledger verify --state-dir monday";

pub(crate) const RECOVER: &str = "Examples:
  # On each survivor, print the ledger's head; choose the machine with the largest `size`
  coordinator ledger head

  # On that machine, stop the peer, recover, and start the peer again
  coordinator recover
  coordinator peer

  # End the warnings about entries that a returning machine has kept
  coordinator recover --acknowledge";

pub(crate) const LEDGER: &str = "Examples:
  # Check the whole ledger
  coordinator ledger verify

  # Show the last twenty entries
  coordinator ledger show --last 20";

pub(crate) const LEDGER_VERIFY: &str = "Examples:
  # Check the ledger of this machine's coordinator
  coordinator ledger verify

  # Check the ledger of a backup
  coordinator ledger verify --state-dir monday";

pub(crate) const LEDGER_SHOW: &str = "Examples:
  # Show the last twenty entries
  coordinator ledger show --last 20

  # Show the history of one job
  coordinator ledger show --job pi-digits";

pub(crate) const LEDGER_EXPORT: &str = "Examples:
  # Write the ledger to a file, for your own tools
  coordinator ledger export ledger.jsonl";

pub(crate) const LEDGER_HEAD: &str = "Examples:
  # Save today's head
  coordinator ledger head >monday.json";

pub(crate) const LEDGER_CONSISTENCY: &str = "Examples:
  # Prove that the ledger has only grown since you saved a head
  coordinator ledger head >today.json
  coordinator ledger consistency monday.json today.json";

pub(crate) const LEDGER_ARCHIVE: &str = "Examples:
  # Move the entries that are older than 90 days to another disk
  coordinator ledger archive /mnt/archive/quorate --before 90d";

pub(crate) const WORKERS: &str = "Examples:
  # See who is connected, and who was outvoted
  coordinator workers

  # See the record of each core and GPU of the worker called ada
  coordinator workers --units ada";

pub(crate) const CLIENTS: &str = "Examples:
  # List the clients with their operators and keys
  coordinator clients";

pub(crate) const DRAIN: &str = "Examples:
  # Take the worker called ada out of service, before maintenance
  coordinator drain ada";

pub(crate) const READMIT: &str = "Examples:
  # Give the worker called ada tasks again
  coordinator readmit ada

  # Release only one of its cores from quarantine
  coordinator readmit ada --unit core1";

pub(crate) const REMOVE: &str = "Examples:
  # Remove one worker that is disconnected
  coordinator remove ada

  # Remove all workers that are disconnected
  coordinator remove --gone";

pub(crate) const REVOKE: &str = "Examples:
  # Ban the worker or peer called laptop
  coordinator revoke laptop";

pub(crate) const ROTATE_KEY: &str = "Examples:
  # Shut out a stolen machine that has held the cluster's key
  coordinator revoke laptop
  coordinator rotate-key";

pub(crate) const SHARE: &str = "Examples:
  # Give Bob three times as much of the workers' time as each other client
  coordinator share bob 3";

pub(crate) const PROPOSE: &str = "Examples:
  # Store a value
  coordinator propose team/budget 1200

  # Claim a key; this fails if the key already has a value
  coordinator propose team/on-call ada --if-version 0";

pub(crate) const GET: &str = "Examples:
  # Print a value
  coordinator get team/budget

  # Print it with its version and its proof
  coordinator get team/budget --json";

pub(crate) const DELETE: &str = "Examples:
  # Delete a key
  coordinator delete team/budget";

pub(crate) const LOCK: &str = "Examples:
  # Let only one machine at a time publish the results
  coordinator lock team/publish -- ./publish.sh

  # Skip the backup if another machine is making it
  coordinator lock team/backup --wait 0s -- ./backup.sh";

pub(crate) const LOCKS: &str = "Examples:
  # Find out for whom a script waits
  coordinator locks

  # Stop a holder that hangs
  coordinator locks team/publish --end";

pub(crate) const SHARDS: &str = "Examples:
  # Show who owns the keys under world/
  coordinator shards world/

  # Let any client change these keys again
  coordinator shards world/ --free";

pub(crate) const SIMULATE: &str = "Examples:
  # Show three rounds in which two of seven workers are faulty
  coordinator simulate

  # Show rounds with more workers, on a bad network
  coordinator simulate --nodes 10 --faulty 3 --faults network

  # Check the invariants in 10,000 votes with random faults
  coordinator simulate --referendums 10000

  # Check that the jobs of 200 small fleets end accepted, though their workers come and go
  coordinator simulate --fleets 200";

pub(crate) const BENCH: &str = "Examples:
  # Measure a cluster of three workers on this machine
  coordinator bench agreement

  # Measure only the latency, with the ledger on disk
  coordinator bench agreement --only latency --durable";

pub(crate) const COMPLETIONS: &str = "Examples:
  # Write the script for bash, and load it into this shell
  coordinator completions bash >coordinator.bash
  source coordinator.bash";
