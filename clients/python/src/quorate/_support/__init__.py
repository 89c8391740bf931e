"""The code that runs beside a function in the sandbox. The client appends it to the function's source (`_sending/appendix.py`).

It is no part of the runtime, because the runtime's digest stands in certificates and selects the random numbers of every job.

| file | job |
|---|---|
| `runs` | extends the runtime's loop of calls |
| `effects` | collects what a run reports, and tells whose code caused it |
| `files`, `machine`, `word_size` | watch the functions that answer otherwise in the sandbox |
| `state` | finds the variables that a run has changed |
| `generators` | watches the seeds of `random` |
| `job_names` | provides the classes and the shared arguments of inputs |
| `newer_sum` | adds floats as the client's Python does |
"""
