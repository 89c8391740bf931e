"""The checks of a certificate, in the order of its parts."""

import re
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from mmap import mmap
from typing import Any, NamedTuple

from .accepted import Accepted
from .bounds import describe_bounds
from .digests import derive, in_bundle, root_of
from .encoding import decode, demand, encode
from .expressions import plan_lines
from .findings import describe_findings
from .key_changes import describe_signer, retired_keys
from .line_stages import LINE_STAGES_MAX, WaitingLines, step_tasks
from .policy import as_run_today, lead_of, policy_of
from .programs import inputs_of
from .reports import UNCHECKED_TEXT, carried_certificate
from .scans import TASKS_MAX
from .screening import addressee_of
from .search import Outcome, Search, Stage, stage_tasks
from .signatures import signed
from .superfluous import continues, ends_search
from .tasks import KNOWN_FORMULAS, searching_claim, tasks_of, ways_of
from .values import compare
from .wording import visible

NO_OUTCOME = 0xFFFFFFFF
STAGES_MAX = 128
AXES = ["operator", "engine", "formula", "device"]
NO_RULE = ["Quarantined", "Tested", "Located", "SealBroken"]
"""Records at which no rule looks."""
AFTER_KEY_CHANGE = (
    "; if the cluster has changed its key, its new key does not vouch for a certificate of an earlier one: "
    "fetch the result again, or name the workers' keys"
)


class Ballot(NamedTuple):
    """What a worker signed about a task."""

    worker: bytes
    replica: int
    digest: bytes
    domain: list[str]


class Audit(NamedTuple):
    """What a worker signed about the outcome of another one."""

    ballot: Ballot
    outcome: bytes
    prover: bytes

    @property
    def passes(self) -> bool:
        """Whether it found the outcome right."""
        return self.ballot.digest == self.outcome


class Verdict(NamedTuple):
    """How a task ended: the accepted digest, if any, and who had said what."""

    accepted: bytes | None
    said: dict[bytes, bytes]


@dataclass
class Input:
    """The bytes as they come."""

    data: bytes
    at: int = 0

    def take(self, count: int) -> bytes:
        """Take the next bytes."""
        demand(self.at + count <= len(self.data), "the certificate is cut short")
        self.at += count
        return self.data[self.at - count : self.at]

    def number(self) -> int:
        """Take a number of four bytes."""
        return int.from_bytes(self.take(4), "big")

    def part(self) -> Any:
        """Take and decode a part."""
        return decode(self.take(self.number()))


class Job:
    """What the entries have said so far."""

    def __init__(self, submitted: list[Any], file: bytes | None, trusted_workers: set[bytes]) -> None:
        """Begin with the submission. If workers are trusted, they alone must carry each verdict."""
        self.trusted_workers = trusted_workers
        self.id, nonce, _, self.policy, text, digest, *more = submitted
        # No rule reads the mark of a question. The version before it is written even if it is 1.
        is_marked = len(more) == 2 and isinstance(more[1], bool)
        answers = [version for version in more[:1] if version != 1] if is_marked else more
        demand(answers in ([], [2], [3], [4], [5], [6], [7], [8], [9], [10]), "the answers are of an unknown version")
        of_file = None if file is None else derive("expression file", file)
        demand(of_file == digest, "the expression file is another")
        raw = text.encode()
        told = len(raw).to_bytes(8, "little") + raw + (digest or b"") + bytes(nonce)
        demand(derive("job", told)[:16] == self.id, "the job's id is not its text's")
        spec = tomllib.loads(text)
        self.name = spec["name"]
        self.kind = spec["kind"]
        self.table = spec[self.kind]
        self.has_outcomes = (
            spec["kind"] not in ("digits", "series") or "claim" in spec[spec["kind"]]
        )
        own_policy = policy_of(spec.get("policy", {}), has_equals="equals" in spec.get("digits", {}))
        demand(self.policy in (own_policy, as_run_today(own_policy)), "the policy is not that of the text")
        is_one_ballot = (self.policy[2], self.policy[5]) == (1, "sample")
        demand(self.kind != "screening" or is_one_ballot, "the job is a screening with more than one ballot for a report")
        self.lines = plan_lines(self.table, file, answers) if self.kind == "expressions" else None
        self.tasks = self.lines.tasks if self.lines else tasks_of(spec, file, answers)
        self.answers = answers
        self.names_inputs = answers >= [3]
        self.has_expressions = spec["kind"] == "expressions"
        self.claim = searching_claim(spec, file, answers)
        self.stages: list[tuple[int, Stage]] = []
        """Each stage that was added, after the number of its first task."""
        self.step_starts: set[int] = set()
        """The number of the first task of each step of those stages. It continues no earlier scan."""
        self.decided: dict[int, Verdict] = {}
        self.has_searches = answers >= [7]
        self.deciding: set[int] = set()
        """The tasks after which the rest of a search was dropped."""
        self.dropped: set[int] = set()
        self.wrong: set[tuple[int, bytes]] = set()
        self.state: str | None = None

    @property
    def accepted(self) -> int:
        """How many tasks have a value."""
        return sum(verdict.accepted is not None for verdict in self.decided.values())

    @property
    def superfluous(self) -> int:
        """How many tasks were dropped and have no value."""
        return sum(index not in self.decided or self.decided[index].accepted is None for index in self.dropped)

    @property
    def closed(self) -> int:
        """How many tasks have a verdict, or were dropped."""
        return len(self.decided.keys() | self.dropped)

    def entry(self, record: dict[str, Any]) -> None:
        """Take in what happened next."""
        ((kind, said),) = record.items()
        match kind:
            case "Decided":
                self._decide(said)
            case "Late":
                self._late(said)
            case "Corrected":
                job, index, worker, accepted = said
                verdict = self.decided.get(index)
                is_accepted = verdict is not None and verdict.accepted == accepted
                demand(job == self.id and is_accepted, "a correction to nothing")
                is_wrong = (index, worker) in self.wrong
                demand(is_wrong, f"task {index}: a correction of nobody")
                self.wrong.remove((index, worker))
            case "Extended":
                self._extend(*said)
            case "Dropped":
                self._drop(*said)
            case "Voided":
                _, index, _, difference, confirmed_by = said
                finding = "a defect of Quorate" if confirmed_by else "an unsettled difference"
                demand(False, f"the job has no answer, because of {finding} in task {index}: {difference!r}")
            case "Over":
                self._end(*said)
            case _:
                demand(kind in NO_RULE, f"an entry {kind} is of no job")

    def _extend(self, job: bytes, stage: Stage, tasks: int) -> None:
        number = len(self.stages) + 1
        is_due = self.closed == len(self.tasks) and self.state is None
        demand(job == self.id and is_due, f"stage {number} is out of turn")
        self.stages.append((len(self.tasks), stage))
        if self.claim is not None and number <= STAGES_MAX:
            self.tasks = self.tasks + stage_tasks(self.claim, stage)
        else:
            may_grow = self.lines is not None and self.lines.may_grow and number <= LINE_STAGES_MAX
            demand(may_grow and tasks <= TASKS_MAX, f"stage {number} is another")
            self._add_steps(stage["Lines"], tasks)
        demand(len(self.tasks) == tasks, f"stage {number} is another")

    def _add_steps(self, steps: Any, tasks_max: int) -> None:
        assert self.lines is not None
        self.tasks = [*self.tasks]
        for line, action in steps:
            is_possible = 0 <= line < len(self.lines.texts) and len(self.tasks) < tasks_max
            demand(is_possible, f"stage {len(self.stages)} is another")
            self.step_starts.add(len(self.tasks))
            self.tasks += step_tasks(action, self.lines.texts[line], self.lines.keys)

    def _drop(self, job: bytes, index: int, end: int) -> None:
        """Close the rest of a search. Only the outcomes show whether task `index` has decided it."""
        is_accepted = index in self.decided and self.decided[index].accepted is not None
        is_due = job == self.id and self.has_searches and is_accepted and self.state is None
        demand(is_due and index + 1 < end == self._search_end(index), f"the tasks after task {index} are dropped without reason")
        self.deciding.add(index)
        self.dropped.update(range(index + 1, end))

    def _search_end(self, index: int) -> int:
        """Return the first task after `index` that does not continue its scan."""
        end = index + 1
        while end < len(self.tasks) and end not in self.step_starts and continues(self.tasks[end - 1], self.tasks[end]):
            end += 1
        return end

    def _end(self, job: bytes, state: str) -> None:
        is_true = {
            "reconciled": self.accepted + self.superfluous == len(self.tasks),
            "incomplete": self.closed == len(self.tasks),
            "abandoned": True,
        }
        is_first = job == self.id and self.state is None
        demand(is_first and is_true.get(state, False), "the end is not true")
        self.state = state

    def _task_id(self, index: int) -> bytes:
        """Derive a task's id from the job's text and from the verdicts on its inputs."""
        task = self.tasks[index]
        inputs = inputs_of(task) if self.names_inputs else range(0)
        if inputs:
            is_in_order = all(number in self.decided for number in inputs)
            demand(is_in_order, f"task {index} comes before its inputs")
            digests = [self.decided[number].accepted for number in inputs]
            task = {"Program": [*task["Program"], digests]}
        return derive("task", encode(task))

    def _signed(self, told: list[Any], index: int) -> Ballot:
        ballot, bundle, signature = told
        (job, place, task, replica), worker, digest, domain, *_ = ballot
        own_task = self._task_id(index)
        is_own = (job, place, task) == (self.id, index, own_task)
        demand(is_own, f"task {index}: a ballot of another job or task")
        demand(addressee_of(self.tasks[index]) in (None, worker), f"task {index}: a ballot of another worker than its addressee")
        demand(domain[2] in KNOWN_FORMULAS, f"the formula {domain[2]} is unknown")
        to_sign = derive("ballot", encode(ballot))
        if bundle is not None:
            to_sign = in_bundle(to_sign, *bundle)
        is_signed = signed(worker, signature, to_sign)
        demand(is_signed, f"task {index}: a ballot is not signed")
        return Ballot(worker, replica, digest, domain)

    def _ballot(self, told: list[Any], index: int) -> Ballot:
        more = told[0][4:]
        is_ballot = not more or (len(more) == 2 and more[0] is None)
        demand(is_ballot, f"task {index}: an audit is counted as a ballot")
        return self._signed(told, index)

    def _audit(self, told: list[Any], index: int) -> Audit:
        more = told[0][4:]
        is_audit = len(more) == 1 and more[0] is not None
        demand(is_audit, f"task {index}: a ballot is counted as an audit")
        outcome, prover, _ = more[0]
        ballot = self._signed(told, index)
        rejection = derive("rejection", encode([outcome, prover]))
        is_answer = ballot.digest in (outcome, rejection)
        demand(is_answer, f"task {index}: an audit says nothing")
        return Audit(ballot, outcome, prover)

    def _decide(self, decided: list[Any]) -> None:
        job, index, task, verdict, quorum, _, disputed, told, pairs, *more = decided
        demand(job == self.id and index < len(self.tasks), f"there is no task {index}")
        own_task = self._task_id(index)
        demand(task == own_task, f"task {index} is another")
        is_open = index not in self.decided and index not in self.dropped and self.state is None
        demand(is_open, f"task {index} is decided twice, or too late")
        demand(quorum >= self.policy[1], f"task {index}: the quorum was lowered")
        demand(len(more) <= 2, f"task {index}: more is told than there is")
        audits_told, ways = [*more, [], None][:2] if len(more) < 2 else more
        demand(not more or audits_told or ways, f"task {index}: no audits are told")
        ballots = [self._ballot(ballot, index) for ballot, _ in told]
        workers = [ballot.worker for ballot in ballots]
        demand(
            workers == sorted(set(workers)), f"task {index}: a worker is counted twice"
        )
        accused = self._accused(pairs, index)
        are_apart = accused.isdisjoint(workers) and len(accused) == len(pairs)
        demand(are_apart, f"task {index}: an equivocator counts")
        audits = [self._audit(audit, index) for audit, _ in audits_told]
        self._check_audits(audits, ballots, index)
        are_several = len({ballot.digest for ballot in ballots}) > 1
        is_seen = are_several or not all(audit.passes for audit in audits)
        is_told = disputed == (is_seen or (disputed and bool(pairs)))
        demand(is_told, f"task {index}: a dispute does not show")
        accepted = verdict.get("accepted") if isinstance(verdict, dict) else None
        if accepted is not None:
            ways = ways or ways_of(self.tasks[index], self.answers)
            self._accept(accepted, ballots, audits, (quorum, ways), index)
            wrong = [ballot.worker for ballot in ballots if ballot.digest != accepted]
            self.wrong |= {(index, worker) for worker in wrong}
        self.wrong |= {(index, worker) for worker in accused}
        said = {ballot.worker: ballot.digest for ballot in ballots}
        self.decided[index] = Verdict(accepted, said)

    def _accused(self, pairs: list[list[Any]], index: int) -> set[bytes]:
        accused = set()
        for pair in pairs:
            one, other = (self._ballot(told, index) for told in pair)
            is_one = one[:2] == other[:2] and one.digest != other.digest
            demand(is_one, f"task {index}: no equivocation")
            accused.add(one.worker)
        return accused

    def _check_audits(
        self, audits: list[Audit], ballots: list[Ballot], index: int
    ) -> None:
        """Each is of an outcome that was counted, and its worker's only one of it."""
        replicas = [ballot.replica for ballot in ballots]
        replicas += [audit.ballot.replica for audit in audits]
        are_own = len(set(replicas)) == len(replicas)
        demand(are_own, f"task {index}: a replica is counted twice")
        pairs = {(audit.ballot.worker, audit.prover) for audit in audits}
        demand(len(pairs) == len(audits), f"task {index}: a worker audits twice")
        computed = {(ballot.worker, ballot.digest) for ballot in ballots}
        tested = {(audit.prover, audit.outcome) for audit in audits}
        demand(tested <= computed, f"task {index}: an audit of what nobody computed")

    def _accept(
        self,
        accepted: bytes,
        ballots: list[Ballot],
        audits: list[Audit],
        asked: tuple[int, tuple[int, int]],
        index: int,
    ) -> None:
        """Check that what was accepted had won."""
        quorum, (formulas, engines) = asked
        winners = [ballot for ballot in ballots if ballot.digest == accepted]
        supporters, is_vote = self._audited(winners, ballots, audits, quorum, index)
        if is_vote:
            demand(len(winners) >= quorum, f"task {index}: too few ballots")
            demand(2 * len(winners) > len(ballots), f"task {index}: no majority")
        others = len(ballots) - len(winners)
        if len(self.policy) > 8 and len(self.policy[8]) > 2 and others:
            lead = lead_of(*self.policy[8][2])
            is_led = len(winners) >= others + lead
            demand(is_led, f"task {index}: the dispute is not led by {lead}")
        most = {"engine": engines, "formula": formulas}
        needed = {axis: min(quorum, most.get(axis, quorum)) for axis in self.policy[4]}
        self._check_axes(winners if is_vote else supporters, needed, index)
        if self.trusted_workers:
            trusted = [ballot for ballot in supporters if ballot.worker in self.trusted_workers]
            count = len({ballot.worker for ballot in trusted})
            reason = f"{count} of the workers that agree are among the keys that you trust, and the quorum is {quorum}"
            demand(count >= quorum, f"task {index}: {reason}{'' if count else AFTER_KEY_CHANGE}")
            self._check_axes(trusted, needed, index)

    def _check_axes(self, carriers: list[Ballot], needed: dict[str, int], index: int) -> None:
        for axis, count in needed.items():
            values = {carrier.domain[AXES.index(axis)] for carrier in carriers}
            do_differ = len(values) >= count
            demand(do_differ, f"task {index}: the winners have the same {axis}")

    def _audited(
        self,
        winners: list[Ballot],
        ballots: list[Ballot],
        audits: list[Audit],
        quorum: int,
        index: int,
    ) -> tuple[list[Ballot], bool]:
        """Say whose ballots and audits stand behind the winners, and whether the vote counts, too."""
        mode, audit = self.policy[8][:2] if len(self.policy) > 8 else ("replicated", 0)
        least = max(audit, self.policy[1] - 1 if mode == "audited" else 0)
        if least == 0:
            return winners, True
        passing: dict[bytes, list[Ballot]] = {ballot.worker: [] for ballot in ballots}
        rejecting = dict.fromkeys(passing, 0)
        for heard in audits:
            if heard.ballot.worker == heard.prover:
                continue
            if heard.passes:
                passing[heard.prover].append(heard.ballot)
            else:
                rejecting[heard.prover] += 1
        struck = {
            prover
            for prover, count in rejecting.items()
            if count >= self.policy[1] and count > len(passing[prover])
        }
        provers = [ballot for ballot in winners if ballot.worker not in struck]
        is_passed = any(
            len(passing[prover.worker]) >= max(least, rejecting[prover.worker] + 1)
            for prover in provers
        )
        demand(is_passed, f"task {index}: too few audits passed")
        supporters = provers + [
            ballot for prover in provers for ballot in passing[prover.worker]
        ]
        are_enough = len({ballot.worker for ballot in supporters}) >= quorum
        demand(are_enough, f"task {index}: too few stand behind it")
        is_vote = mode == "replicated" and not struck
        return supporters, is_vote

    def _late(self, counted: list[Any]) -> None:
        told = counted[0]
        index = told[0][0][1]
        demand(index in self.decided, f"task {index}: a late ballot before the verdict")
        if len(told[0]) == 5:
            self._audit(told, index)
            return
        ballot = self._ballot(told, index)
        accepted, said = self.decided[index]
        if ballot.worker in said:
            is_again = said[ballot.worker] == ballot.digest == accepted
            demand(not is_again, f"task {index}: a ballot is told twice")
        elif accepted is not None and ballot.digest != accepted:
            self.wrong.add((index, ballot.worker))


def read_outcomes(source: Input, job: Job) -> dict[int, bytes]:
    """Check the outcomes that are here, and return them by task."""
    held = {}
    index = 0
    while job.has_outcomes and index < len(job.tasks):
        length = source.number()
        if length == NO_OUTCOME:
            absent = int.from_bytes(source.take(8), "big")
            is_there = 1 <= absent <= len(job.tasks) - index
            demand(is_there, "more tasks have no outcome than there are")
            index += absent
            continue
        held[index] = source.take(length)
        digest = derive("outcome", held[index])
        verdict = job.decided.get(index)
        is_accepted = verdict is not None and verdict.accepted == digest
        demand(is_accepted, f"the outcome of task {index} is another")
        index += 1
    return held


def check_drops(job: Job, held: dict[int, bytes]) -> str:
    """Check that an outcome that ends its search precedes each run of dropped tasks; say what came of it."""
    if not job.deciding:
        return ""
    if not held:
        return f"{job.superfluous} tasks dropped for reasons that no outcome shows, "
    for index in sorted(job.deciding):
        demand(index in held, f"the tasks after task {index} are dropped, and its outcome is missing")
        demand(ends_search(decode(held[index])), f"the tasks after task {index} are dropped without reason")
    return f"{job.superfluous} tasks not needed, "


def check_stages(job: Job, held: dict[int, bytes]) -> str:
    """Derive each stage, and the job's end, from the outcomes; say what came of it."""
    if job.claim is None and not (job.lines and job.lines.may_grow):
        return ""
    recorded: list[tuple[int, Stage | None]] = [*job.stages]
    if job.state in ("reconciled", "incomplete"):
        recorded.append((len(job.tasks), None))
    search: Search | None = None
    lines = WaitingLines(job.lines.keys, job.lines.texts, job.lines.requesting, job.lines.looking) if job.lines else None
    first_read = job.lines.read_tasks() if job.lines else set()
    before: Stage | None = None
    start = 0
    for number, (end, stage) in enumerate(recorded, 1):
        is_read = [not job.lines or before is not None or index in first_read for index in range(start, end)]
        needed = [index for index, read in enumerate(is_read, start) if read and index not in job.dropped]
        if any(job.decided[index].accepted and index not in held for index in needed):
            return f"an outcome is missing, so stages from {number} on are unchecked, "
        outcomes: list[Outcome] = [
            decode(held[index]) if read and index in held else None for index, read in enumerate(is_read, start)
        ]
        if lines is not None:
            derived = lines.stage_after(before, outcomes)
        else:
            assert job.claim is not None
            results = list(zip(job.tasks[start:end], outcomes, strict=True))
            if before is None:
                search = Search.begin(job.claim, results)
            elif search is not None and not search.goes_on(before, results):
                search = None
            derived = None if search is None else search.next_stage()
        fault = "is missing" if stage is None else "is another"
        demand(encode(stage) == encode(derived), f"stage {number} {fault}")
        before = stage
        start = end
    return f"{len(job.stages)} stages derived, " if job.stages else ""


def check_cosigned(
    coordinator: bytes, tree: list[Any], members: list[int], told: list[list[bytes]]
) -> None:
    """Check that each of these coordinators signed the tree that all of them share."""
    demand(members == sorted(set(members)), "the members are out of order")
    demand(told == sorted(told), "the coordinators are out of order")
    numbers = [int.from_bytes(signer[:8], "big") for signer, _ in told]
    demand(numbers, "no coordinator has signed")
    are_members = len(set(numbers)) == len(numbers) and set(numbers) <= set(members)
    demand(are_members, "a stranger signs for a coordinator, or one signs twice")
    to_sign = derive("shared ledger", encode([coordinator, tree, members]))
    for signer, signature in told:
        demand(signed(signer, signature, to_sign), "a coordinator has not signed")


def key_of(key: str | bytes) -> bytes:
    """Read a key, which is given as its bytes or in hexadecimal."""
    text = key.hex() if isinstance(key, bytes) else key
    if not re.fullmatch("[0-9a-f]{64}", text):
        raise ValueError(f"a key has 64 lowercase hexadecimal digits, and `{text}` has not; `coordinator workers --json` prints them")
    return bytes.fromhex(text)


def verify(data: bytes, value: str | bytes | mmap | None = None, trust: Iterable[str | bytes] = (), *, answers: bool = False) -> str:
    """Check a certificate, or the one that a report carries; say what it shows, or raise a `Fault`.

    `value` is the content of a file, which must be the accepted value. `trust` has keys of workers or of the coordinator. If it has any
    but the coordinator's key and its predecessors, these workers alone must make up the quorum of each accepted task.

    The result is one line. For a report, or with `answers`, further lines give the job's questions and answers.
    """
    trusted = set(map(key_of, [trust] if isinstance(trust, str | bytes) else trust))
    carried = carried_certificate(data)
    if carried is None:
        lines = _verified(data, value, trusted, with_answers=answers)
    else:
        verdict, *findings = _verified(carried, value, trusted, with_answers=True)
        lines = [f"the certificate in the report holds: {verdict}", UNCHECKED_TEXT, *findings]
    return "\n".join(map(visible, lines))


def _verified(data: bytes, value: str | bytes | mmap | None, trusted: set[bytes], *, with_answers: bool) -> list[str]:
    """Check a certificate. Return the verdict, and then the lines of its questions and answers."""
    source = Input(data)
    demand(source.take(8) == b"QUORCERT", "this is no certificate")
    version = source.number()
    demand(version in (1, 2, 3), "the certificate has another version")
    (head, head_signature), file_bytes, count, *added = source.part()
    coordinator, (size, root), _ = head
    is_signed = signed(coordinator, head_signature, derive("ledger head", encode(head)))
    demand(is_signed, "the head is not signed")
    demand(len(added) == version - 1, "the preamble is that of another version")
    retired = retired_keys(added[1], coordinator) if version == 3 else []
    if version == 2 or (version == 3 and added[0] is not None):
        members, told = added[0]
        check_cosigned(coordinator, head[1], members, told)
    file = None if file_bytes is None else source.take(file_bytes)
    demand(count > 0, "there are no entries")
    job: Job | None = None
    entries: dict[int, bytes] = {}
    digests: list[bytes] = []
    before, at_ms = -1, 0
    for _ in range(count):
        position, between, entry = source.part()
        demand(before < position < size, "an entry is out of order")
        digests += between
        entries[position] = entry
        time_ms, record = decode(entry)
        demand(time_ms >= at_ms, "time goes back")
        before, at_ms = position, time_ms
        if job is None:
            demand("Submitted" in record, "the first entry is no submission")
            job = Job(record["Submitted"], file, trusted - {coordinator, *retired})
        else:
            job.entry(record)
    assert job is not None
    digests += source.part()
    is_in_ledger = root_of(0, size, entries, digests) == root and not digests
    demand(is_in_ledger, "the entries are not in the ledger")
    held = read_outcomes(source, job)
    to_sign = derive("job certificate", data[: source.at])
    is_signed = signed(coordinator, source.take(64), to_sign)
    demand(is_signed, "the coordinator has not signed the certificate")
    demand(source.at == len(data), "bytes trail the signature")
    drops = check_drops(job, held)
    stages = check_stages(job, held)
    unchecked = "the answers are not derived from the outcomes; " if job.has_expressions and not with_answers else ""
    if job.kind == "screening":
        unchecked = "each report is signed by its own worker, who may lie; the units' verdicts are not derived; "
    digests_accepted = {index: verdict.accepted for index, verdict in job.decided.items() if verdict.accepted is not None}
    accepted = Accepted(job.kind, job.table, file, job.lines, job.tasks, job.stages, digests_accepted, held, job.dropped, job.state)
    compared = ""
    if value is not None:
        content = value.encode(errors="surrogateescape") if isinstance(value, str) else value
        compared = compare(content, accepted) + "; "
        unchecked = ""
    if job.trusted_workers:
        compared += "trusted workers carry every accepted task; "
    bounds = describe_bounds(job.lines, job.stages, held) if job.lines else ""
    ending = f"ended {job.state}" if job.state else "still running"
    verdict = (
        f"{bounds}job {job.name} ({job.id.hex()}): {job.accepted} of {len(job.tasks)} tasks "
        f"accepted, {len(held)} outcomes here, {drops}{stages}{ending}; "
        f"{unchecked}{compared}{describe_signer(coordinator, retired, trusted)}"
    )
    return [verdict, *describe_findings(accepted)] if with_answers else [verdict]
