"""How a scenario fails, waits, and runs something in the background."""
import threading
import time
from collections.abc import Callable

PATIENCE_S = 600  # an update of a StatefulSet, the slowest step, takes up to 260 s on an idle machine


class Failure(Exception):
    pass


def require(condition: object, complaint: str) -> None:
    if not condition:
        raise Failure(complaint)


def eventually(check: Callable[[], object], pause_s: float = 1) -> None:
    """Repeats the check until it raises no Failure. At the deadline, the last one is passed on."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            check()
            return
        except Failure as failure:
            if time.monotonic() > deadline:
                raise Failure(f"after {PATIENCE_S} s: {failure}") from None
        time.sleep(pause_s)


class Repeater:
    """Repeats a step in a thread. An exception ends it, and is raised again by `stop`."""

    def __init__(self, step: Callable[[], None], pause_s: float) -> None:
        self.stopping = threading.Event()
        self.error: Exception | None = None
        self.thread = threading.Thread(target=self.run, args=(step, pause_s), daemon=True)
        self.thread.start()

    def run(self, step: Callable[[], None], pause_s: float) -> None:
        try:
            while not self.stopping.wait(pause_s):
                step()
        except Exception as error:
            self.error = error

    def stop(self) -> None:
        self.stopping.set()
        self.thread.join()
        if self.error:
            raise self.error


def stop_all(repeaters: list[Repeater]) -> None:
    for repeater in repeaters:
        repeater.stopping.set()
    for repeater in repeaters:
        repeater.stop()
