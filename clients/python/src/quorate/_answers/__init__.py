"""Makes values of answers.

`reals` reads the numbers in an answer's text, and `reading` says what the whole text means. `convertible` gives that meaning to
`bool`, `int`, `Fraction`, mpmath and SymPy. `answer`, `table` and `digits` have the dictionaries and strings that users get.
"""
