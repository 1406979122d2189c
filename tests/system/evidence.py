"""Keeps the temporary files of a failed test in the folder that `make chaos` provides, as support/lib.sh does."""

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager

EVIDENCE = os.environ.get("MESH_TEST_EVIDENCE")
if EVIDENCE:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # a job that hangs gets this signal


@contextmanager
def temporary_folder(suffix: str = "") -> Iterator[str]:
    with tempfile.TemporaryDirectory(suffix) as folder:
        try:
            yield folder
        except BaseException:
            if EVIDENCE:
                subprocess.run(["cp", "-R", folder, f"{EVIDENCE}/"], check=False)
            raise
