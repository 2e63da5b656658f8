"""Chooses the cases of a test run, and records their results. ./test calls it, and README.md describes it.

The run's directory has a file SUITE.list for each suite, with a line "CASE GROUP TEST" for each test of each case.
"""

import argparse
import re
import sys
import zlib
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from xml.etree import ElementTree

import journal

HERE = Path(__file__).resolve().parent
# A case without a row, such as a new class, runs in CI.
UNLISTED = ("ci", "20", "*")
# The journal is written after each batch, so an interrupted sweep loses at most this much.
BATCH_SECONDS = 900
# About that many classes of a suite run at a time.
PARALLEL_CLASSES = 3


@dataclass
class Case:
    name: str
    group: str
    row: tuple
    tests: list = field(default_factory=list)

    @property
    def suite(self):
        return self.name.split("/")[0]

    @property
    def series(self):
        parts = self.name.split("/")
        return "/".join(parts[:2]) if len(parts) > 2 else self.suite

    @property
    def classes(self):
        return {test.rpartition(".")[0] for test in self.tests}

    @property
    def is_in_ci(self):
        return self.row[0] == "ci"


def read_table():
    lines = (HERE / "cases.txt").read_text().splitlines()
    return [tuple(line.split()) for line in lines if line and not line.startswith("#")]


def read_cases(directory):
    table, cases = read_table(), {}
    for listing in sorted(directory.glob("*.list")):
        for name, group, test in map(str.split, listing.read_text().splitlines()):
            if name not in cases:
                cases[name] = Case(name, group, next((row for row in table if fnmatchcase(name, row[2])), UNLISTED))
            cases[name].tests.append(test)
    return list(cases.values())


def read_names(path):
    return set(path.read_text().split()) if path.exists() else set()


def oldest_first(cases, passed_at):
    """Groups, by their oldest pass. Among equals, the hand-written classes come first."""
    groups = defaultdict(list)
    for case in cases:
        groups[case.group].append(case)

    def age(group):
        return min(passed_at.get(case.name, "") for case in group), group[0].series != group[0].suite

    return sorted(groups.values(), key=age)


def take_batch(groups, seconds):
    """The first groups that fit into the time, and at least one."""
    batch, by_class = [], Counter()
    for group in groups:
        by_class[min(group[0].classes)] += sum(float(case.row[1]) for case in group)
        if batch and max(*by_class.values(), sum(by_class.values()) / PARALLEL_CLASSES) > seconds:
            break
        batch += group
    return batch


def matching(cases, patterns):
    for pattern in patterns:
        if not any(fnmatchcase(case.name, pattern) for case in cases):
            sys.exit(f"no case matches {pattern}; tests/cases/README.md describes the names")
    return [case for case in cases if any(fnmatchcase(case.name, pattern) for pattern in patterns)]


def choose(options):
    """Writes the file chosen, and a file SUITE.runsettings for each suite that has a chosen case."""
    directory, cases = options.directory, read_cases(options.directory)
    attempted = read_names(directory / "attempted")
    if options.ci:
        chosen = [case for case in cases if case.is_in_ci]
    else:
        part, parts = map(int, options.part.split("/"))
        waiting = [
            case
            for case in matching(cases, options.patterns or ["*"])
            if case.name not in attempted and zlib.crc32(case.group.encode()) % parts == part - 1
        ]
        chosen = take_batch(oldest_first(waiting, journal.last_passes()), min(options.seconds, BATCH_SECONDS))

    names = [case.name for case in chosen]
    (directory / "chosen").write_text("".join(f"{name}\n" for name in names))
    (directory / "attempted").write_text("".join(f"{name}\n" for name in sorted(attempted.union(names))))
    for old in directory.glob("*.runsettings"):
        old.unlink()
    for suite in {case.suite for case in chosen}:
        tests = sorted({test for case in chosen if case.suite == suite for test in case.tests})
        condition = "|".join(f"FullyQualifiedName={test}" for test in tests)
        settings = f"<RunConfiguration><TestCaseFilter>{condition}</TestCaseFilter></RunConfiguration>"
        (directory / f"{suite}.runsettings").write_text(f"<RunSettings>{settings}</RunSettings>\n")


def read_outcomes(path):
    outcomes = defaultdict(set)
    if path.exists():
        for result in ElementTree.parse(path).iterfind(".//{*}UnitTestResult"):
            outcomes[result.get("testName").split("(")[0]].add(result.get("outcome"))
    return outcomes


def record(options):
    """The cases of one test share its result. Prints the cases whose tests have left none."""
    chosen = read_names(options.directory / "chosen")
    is_known = options.result in ("passed", "failed", "skipped")
    outcomes, results = {} if is_known else read_outcomes(Path(options.result)), {}
    for case in read_cases(options.directory):
        if case.name not in chosen or case.suite != options.suite:
            continue
        seen = [outcomes.get(test, {"Missing"}) for test in case.tests]
        if is_known:
            results[case.name] = options.result
        elif all(one == {"Passed"} for one in seen):
            results[case.name] = "passed"
        else:
            results[case.name] = "skipped" if set().union(*seen) <= {"Passed", "NotExecuted"} else "failed"
            if {"Missing"} in seen:
                print(case.name)
    journal.append(results)
    for name, result in results.items():
        with (options.directory / ("skipped" if result == "skipped" else "ran")).open("a") as names:
            names.write(f"{name}\n")


def report(options):
    """Counts only the cases that have passed or failed."""
    cases, names = read_cases(options.directory), read_names(options.directory / "ran")
    ran = Counter(case.series for case in cases if case.name in names)
    for series, total in sorted(Counter(case.series for case in cases).items()):
        print(f"{series}: {ran[series]} of {total} cases")
    if options.ci:
        for suite in sorted({case.suite for case in cases}):
            rest = [case.name.split("/")[1] for case in cases if case.series == suite and not case.is_in_ci]
            if rest:
                print(f"only in the sweep: {suite}: {' '.join(sorted(rest))}")


def check(options):
    """Prints each row of cases.txt that decides nothing, and each guarantee whose real tests are all outside CI."""
    cases = read_cases(options.directory)
    suites, used = {case.suite for case in cases}, {case.row for case in cases}
    for row in read_table():
        if row[2].split("/")[0] in suites and row not in used:
            print(f"tests/cases/cases.txt: no case uses the row {row[2]}")
    if not {"integration", "chaos"} <= suites:
        return
    manual = (HERE.parent.parent / "docs/contributing/testing.md").read_text()
    for guarantee, cell in re.findall(r"^\| (G\w+) \|(.*?)\|", manual, re.MULTILINE):
        endings = tuple("." + name.replace("/", ".") for name in re.findall(r"`(.*?)`", cell))
        real = [case for case in cases if case.suite != "simulation" and any(c.endswith(endings) for c in case.classes)]
        if not any(case.is_in_ci for case in real):
            print(f"docs/contributing/testing.md: CI runs no real test of {guarantee}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    commands = parser.add_subparsers(required=True)

    def command(function):
        added = commands.add_parser(function.__name__, description=function.__doc__)
        added.set_defaults(run=function)
        return added

    choosing, recording = command(choose), command(record)
    choosing.add_argument("--ci", action="store_true")
    choosing.add_argument("--seconds", type=int, default=BATCH_SECONDS)
    choosing.add_argument("--part", default="1/1")
    choosing.add_argument("patterns", nargs="*")
    recording.add_argument("suite")
    recording.add_argument("result", help="a .trx file, or passed, failed or skipped")
    command(report).add_argument("--ci", action="store_true")
    command(check)
    options = parser.parse_args()
    options.run(options)


if __name__ == "__main__":
    main()
