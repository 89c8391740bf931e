"""Turns a live function into the source of a module, and the packages that it imports into wheels.

The module is written from live objects: a variable has the value that it has now, and a class the members that it has now.
No statement of the user's file runs again. Only the bodies of functions are copied, after their text has been checked against their
code. Globals and closure variables of all functions become globals of the one module, and are renamed where two have one name.

| file | job |
|---|---|
| `texts`, `source` | find the text of a function, and check it |
| `scopes` | finds the names that a function takes from outside |
| `rewriting` | edits the text of a function |
| `libraries` | tells the standard library, installed packages and the user's own modules apart |
| `packages` | packs wheels |
| `module` | names, orders and writes the statements |
| `functions`, `classes`, `values`, `own_modules`, `settings` | describe one kind of object each, and share a `context` |
| `cautions` | finds what may differ on the workers |
| `inputs`, `sharing`, `numpy_values` | write the inputs, and add their classes to the module |
| `capture` | chooses among them |
| `appendix` | adds the code that runs beside the function |
"""

from .appendix import complete_source
from .capture import SentFunction, name_of, send
from .values import apply

__all__ = ["SentFunction", "apply", "complete_source", "name_of", "send"]
