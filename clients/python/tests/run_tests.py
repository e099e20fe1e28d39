"""Runs all tests, like `python -m unittest discover -s tests`, but fails instead of waiting for a test that hangs.

Without its guard, a watcher waits for a price forever, so a test that expects an error would never end.
"""

import faulthandler
import sys
import unittest
from pathlib import Path

# This only ends a hang, so it is generous.
TIMEOUT_SECONDS = 360


class TimeLimitedResult(unittest.TextTestResult):
    """After the time limit, this prints the stack of every thread, and exits with 1."""

    def startTest(self, test: unittest.TestCase) -> None:
        # The limit of the last test also covers the exit, which waits for any thread that a test has left running.
        faulthandler.dump_traceback_later(TIMEOUT_SECONDS, exit=True, file=sys.__stderr__)
        super().startTest(test)


if __name__ == "__main__":
    runner = unittest.TextTestRunner(resultclass=TimeLimitedResult)
    unittest.main(module=None, argv=[sys.argv[0], "discover", "-s", str(Path(__file__).parent)], testRunner=runner)
