"""Compares a command's output with the output that a page of the manual shows.

A page shows all of standard output, in order. `…` stands for any text, and on a line of its own for any lines. Lines of
standard error may be shown or left out. Spacing does not count, and neither does what differs between two sound runs:
see `VARYING`. Workers race, so ballots may come in any order, and a worker that agrees in one run is not needed in the next.
"""

import re

ELLIPSIS = "…"
#: What differs between runs or machines, and the text that replaces it on both sides.
VARYING = [
    (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "DATE"),
    (r"\b\d[\d,]*(?:\.\d+)? ?(?:ns|us|µs|ms|s|min)\b", "TIME"),
    # Keys and the ids of jobs. Digits of constants have no small letters.
    (r"\b(?=\d*[a-f])(?:[0-9a-f]{64}|[0-9a-f]{32})\b", "KEY"),
    (r"(?<=\(key )[0-9a-f]{8}\b", "KEY"),
    (r"\bembedded-\d\b", "WORKER"),
    (r"\b(?:[Aa]t least )?[234] (workers|formulas)\b", r"SOME \1"),
    (r"\b(agrees|dissents|passes), late\b", r"\1"),
    # The formulas are dealt out to the workers in the order in which these ask for work. Some tasks have no formula.
    (r"(?<=[cg]pu, )[a-z][\w-]*(?=, TIME)", "FORMULA"),
    # `check` estimates the time from a trial, which is slower on a busy machine.
    (r"(?<=^time: ).*(?= for each replica)", "TIME"),
    (r"\s+", " "),
]
#: The CPU on which the manual's examples were run.
SHOWN_CPU = "AMD EPYC"
#: The line that a result gains on a machine with a card.
IDLE_CARD = re.compile(r"^cards: No ballot came from a card.*\n", re.MULTILINE)
BALLOT = re.compile(r"  \S+ .*\b(?:agrees|dissents|passes|not needed)\b.*")


def masked(line, figures_vary):
    for pattern, replacement in VARYING:
        line = re.sub(pattern, replacement, line)
    if figures_vary:
        line = re.sub(r"\d[\d,.]*", "NUMBER", line)
    return line.strip()


def pattern_of(shown):
    """Returns a pattern for the masked lines, each with its line end, for which a masked line of the page stands."""
    if shown == ELLIPSIS:
        return "(?:.*\n)*?"
    return ".*".join(map(re.escape, shown.replace(SHOWN_CPU, ELLIPSIS).split(ELLIPSIS))) + "\n"


def is_among(shown, lines):
    return any(re.fullmatch(pattern_of(shown), line + "\n") for line in lines)


def masked_lines(lines, figures_vary=False):
    return [masked(line, figures_vary) for line in lines if line.strip()]


def missing_lines(command, printed):
    """Returns the lines shown that are nowhere among those printed."""
    lines = masked_lines(printed.splitlines(), command.figures_vary)
    shown = masked_lines(command.shown, command.figures_vary)
    return [line for line in shown if not is_among(line, lines)]


def difference(command, output, errors):
    """Says how the output differs from the page, or returns `None`."""
    vary = command.figures_vary
    output = IDLE_CARD.sub("", output)
    shown_ballots = masked_lines(filter(BALLOT.fullmatch, command.shown), vary)
    printed_ballots = masked_lines(filter(BALLOT.fullmatch, output.splitlines()), vary)
    shown = masked_lines((line for line in command.shown if not BALLOT.fullmatch(line)), vary)
    printed = masked_lines((line for line in output.splitlines() if not BALLOT.fullmatch(line)), vary)
    logged = masked_lines(errors.splitlines(), vary)

    for ballot in shown_ballots:
        if "not needed" not in ballot and not is_among(ballot, printed_ballots):
            return f"no ballot is `{ballot}`"
    if ELLIPSIS not in shown:
        for ballot in printed_ballots:
            if "not needed" not in ballot and not any(is_among(each, [ballot]) for each in shown_ballots):
                return f"the page does not show the ballot `{ballot}`"
    for line in shown:
        if line != ELLIPSIS and not is_among(line, printed + logged):
            return f"no line is `{line}`"
    expected = [line for line in shown if line == ELLIPSIS or is_among(line, printed)]
    if not re.fullmatch("".join(map(pattern_of, expected)), "".join(line + "\n" for line in printed)):
        return "the page leaves out lines without `…`, or has them in another order"
    return None
