"""Runs plan.py as ./test does, on small lists of cases."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HISTORIES = [f"integration/history/{seed}" for seed in ("short", *range(1, 30))]


class PlanTests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.start_run()

    def start_run(self):
        self.run_directory = Path(tempfile.mkdtemp(dir=self.root))
        lines = [f"{name} {name} Histories.Run" for name in HISTORIES] + ["integration/New integration/New New.Test"]
        (self.run_directory / "integration.list").write_text("\n".join(lines))

    def plan(self, *arguments):
        command = [sys.executable, "-B", Path(__file__).with_name("plan.py"), self.run_directory, *arguments]
        environment = {**os.environ, "TEST_JOURNAL": str(self.root / "journal")}
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout

    def choose(self, *arguments):
        self.plan("choose", *arguments)
        return (self.run_directory / "chosen").read_text().split()

    def test_repeated_short_sweeps_cover_everything_and_begin_again(self):
        taken = []
        while len(set(taken)) <= len(HISTORIES) and len(taken) < 100:
            self.start_run()
            taken += self.choose("--seconds", "800")
            self.plan("record", "integration", "passed")
        self.assertEqual({"integration/New", *HISTORIES}, set(taken[: len(HISTORIES) + 1]))
        self.start_run()
        self.assertEqual(1, len(self.choose("--seconds", "1")))

    def test_a_failed_case_waits_for_the_next_run(self):
        first = self.choose("--seconds", "1")
        self.plan("record", "integration", "failed")
        self.assertNotEqual(first, self.choose("--seconds", "1"))
        self.start_run()
        self.assertEqual(first, self.choose("--seconds", "1"))

    def test_parts_share_no_case_and_omit_none(self):
        taken = []
        for part in ("1/3", "2/3", "3/3"):
            self.start_run()
            while batch := self.choose("--part", part, "integration/history/*"):
                taken += batch
        self.assertEqual(sorted(HISTORIES), sorted(taken))

    def test_the_cases_of_ci_do_not_depend_on_the_journal(self):
        first = self.choose("--ci")
        self.assertIn("integration/New", first)
        self.plan("record", "integration", "passed")
        self.assertIn("integration/history: 1 of 30 cases", self.plan("report"))
        self.start_run()
        self.assertEqual(first, self.choose("--ci"))

    def test_a_skipped_case_is_not_counted(self):
        self.choose("--ci")
        self.plan("record", "integration", "skipped")
        self.assertIn("integration/history: 0 of 30 cases", self.plan("report"))
        self.assertIn("integration/New", (self.run_directory / "skipped").read_text())

    def test_a_case_without_a_result_fails(self):
        self.choose("integration/New")
        self.assertEqual("integration/New\n", self.plan("record", "integration", self.root / "absent.trx"))
        self.assertRegex((self.root / "journal").read_text(), r"^\S+ \S+ failed integration/New\n$")

    def test_an_unknown_name_is_an_error(self):
        with self.assertRaises(subprocess.CalledProcessError):
            self.choose("integration/Misspelled")


if __name__ == "__main__":
    unittest.main()
