"""The timers of the scenario `upgrade.rolling`, and their oracle. modules/upgrade_alarm.c describes the processes.

Timers are pending whenever a node is replaced. Each must fire once, whichever release has saved or renewed it.
"""
import itertools

from lanes import Violation
from ledgers import Ledgers
from machines import until

ALARMS = [f"t{number}" for number in range(9)]
DELAYS_MS = [1500, 4000, 8000]


class Alarms:
    def __init__(self, ledgers: Ledgers) -> None:
        self.ask = ledgers.ask
        self.numbers = itertools.count()
        self.acknowledged: dict[str, list[int]] = {alarm: [] for alarm in ALARMS}

    def set_more(self) -> None:
        for alarm, delay_ms in itertools.product(ALARMS, DELAYS_MS):
            number = next(self.numbers)
            self.ask(f"/call/lanes/Alarm/{alarm}", ["set", number, delay_ms])
            self.acknowledged[alarm].append(number)

    def audit(self, waits: bool) -> None:
        """Without `waits`, timers may still be pending, and so outlast the next replacement too."""
        problems = list[str]()

        def agree() -> bool:
            problems.clear()
            for alarm, numbers in self.acknowledged.items():
                bells = self.ask(f"/call/lanes/Alarm/{alarm}", "read")
                if [bell["number"] for bell in bells] != numbers or any(bell["rings"] > 1 for bell in bells):
                    raise Violation(f"{alarm} was set for {numbers}, but has {bells}")
                silent = [bell["number"] for bell in bells if not bell["rings"]]
                problems.extend(f"timer {number} of {alarm} has not fired" for number in silent)
            return not (waits and problems)

        try:
            until("the timers have fired", agree, every_s=1)
        except TimeoutError:
            raise Violation("; ".join(problems[:10])) from None
