"""What the recipe gives to a release, in the JSON of terms (docs/reference/http.md), and what each release can store.

The recipe runs with two wall clocks. The capability "early" is written in 2020, so all its work is due when a test
opens it. The capability "late" is written in 2200, so nothing of it is due or has expired. The capability "away" has no
node while the stores are written. Frozen files depend on these values: add new ones, and change none.
"""

from typing import Any

EARLY_MS = 1577836800000  # 2020-01-01
LATE_MS = 7258118400000  # 2200-01-01
RECIPE_MS = 1200000  # the recipe ends within this time of either
HOUR_MS = 3600000
DAY_MS = 24 * HOUR_MS
DUE_MS = EARLY_MS + 30 * DAY_MS
FAR_MS = LATE_MS + 30 * DAY_MS
CENTURIES_MS = 200 * 365 * DAY_MS


class Release:
    def __init__(self, name: str) -> None:
        self.name = name
        self.number = number = tuple(map(int, name.split(".")))
        self.has_tables = self.has_export = self.has_types = self.has_attempts = number >= (0, 3)
        self.has_awake_rows = self.has_quarantine = self.has_clients = self.has_aliases = number >= (0, 3)
        self.has_fetches = self.has_type_records = self.has_companions = self.has_successors = number >= (0, 4)
        self.has_inner_nil = self.has_unclean_row = number >= (0, 4)
        self.has_signed_fetches = self.has_watermark = number >= (0, 5)
        self.has_typed_c = number >= (0, 6)
        self.has_ties = self.has_name_records = number >= (0, 7)  # also marks of checkpoints, and infinities
        self.has_saved_casts = number >= (0, 7)  # also reserved posts of typed actors
        self.saves_stray_nil = number <= (0, 4)
        self.dates_posts = number <= (0, 2)


def tup(*elements: Any) -> dict[str, Any]:
    return {"$tuple": list(elements)}


BYTES = {"$base64": "AP8="}
TERM: Any = {
    "atom": ":ok",
    "big": {"$term": "123456789012345678901234567890"},
    "bytes": BYTES,
    "float": -1.5,
    "integers": [0, 255, 256, -1, 2**40],
    "nils": [None, tup(None, [None]), {"inner": None}],
    "text": "größe",
    "truth": tup(True, False),
}
ROWS: list[tuple[Any, Any]] = [  # in the order of their keys
    (-7, "negative"),
    (300, TERM),
    (2.5, None),
    (":atom", [1000, 2000]),
    (tup(1, "a", tup(":b")), BYTES),
    ("text", tup()),
]
TAGS: dict[str, Any] = {"battery": 17, "place": tup(3, "hall"), "status": "offline"}
TRACE_ID = "0af7651916cd43dd8448eb211c80319c"
UNSORTED = tup(":set", {"b": 1, "a": 2})
SORTED = tup(":set", {"a": 2, "b": 1})
DEEP = b"h\x01" * 512 + b"a\x07"  # a term that is too deep for a record: {{…{7}…}}
