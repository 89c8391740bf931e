"""Inputs and results that are not plain data: named tuples, dataclasses, dates, numbers of mpmath, and the like.

| file | job | runs |
|---|---|---|
| `codec` | writes a value as a tree of plain data, and reads it | in the client and the sandbox |
| `instances` | takes containers and objects of classes apart, and rebuilds them | likewise |
| `standard`, `algebra` | do that for values of the standard library, and of mpmath and sympy | likewise |
| `result_names` | decides which classes a result may have | in the client |
"""
