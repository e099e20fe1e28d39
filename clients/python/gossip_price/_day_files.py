"""Signed days as files: nodes and archives have them at the same addresses."""

from __future__ import annotations

import re
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any
from urllib.parse import urlencode

from ._merkle_tree import merkle_nodes, merkle_path, read_hash, record_leaf
from ._pages import time_of
from ._request import TOO_MANY_REQUESTS, request_json
from ._settings import Settings
from ._verify import DataFault

DAY_MS = 86_400_000
_SIMULATED_ROUNDS = 60
"""In networks of simulated prices, a "day" has so many rounds."""
_INDEX = "v1/days/index.json"
_PARALLEL = 4
"""How many files of a page are requested at once."""


def length_of_day(network: str, interval_ms: int) -> int:
    """Milliseconds."""
    return _SIMULATED_ROUNDS * interval_ms if network.endswith("-simulated") else DAY_MS


def request_days(
    node: str, settings: Settings, start_ms: int, end_ms: int, limit: int, cursor: str | None = None
) -> Any:
    """The newest signed days of a period, as nodes return them at /v1/rounds/signed. Raises DataFault."""
    files = find_files(node, settings)
    if files is not None:
        return files.read(settings, start_ms, end_ms, limit, cursor)
    start, end = (time_of(each).isoformat(timespec="milliseconds") for each in (start_ms, end_ms))
    query = {"pair": settings.pair, "from": start, "to": end, "limit": limit} | ({"cursor": cursor} if cursor else {})
    return request_json(f"{node}v1/rounds/signed?{urlencode(query)}", settings.timeout)


def find_files(node: str, settings: Settings) -> DayFiles | None:
    """Returns None if the node serves no day files, as in release 0.3. Raises DataFault."""
    if node not in settings.files:
        index = _request(node + _INDEX, settings)
        settings.files[node] = DayFiles(node, index) if isinstance(index, dict) and "days" in index else None
    files: DayFiles | None = settings.files[node]
    return files


class DayFiles:
    """The files at an address. Nothing of them is trusted."""

    def __init__(self, node: str, index: Any) -> None:
        """Raises DataFault when the index is malformed."""
        self._node = node
        try:
            self.network: str = index["network"]
            self.interval_ms = int(index["intervalMs"])
            self.pairs: list[str] = index["pairs"]
            self._signed: list[dict[str, Any]] = index["signed"]
            self._places = {each["record"]["day"]: place for place, each in enumerate(self._signed)}
            self._leaves = {int(day): record_leaf(id_) for day, id_ in index["days"].items()}
            # The newest record contains all that do not prove themselves.
            self._history = merkle_nodes([leaf for day, leaf in self._leaves.items() if day not in self._places])
            root = self._history[-1] if self._history else bytes(32)
            self._is_whole = root == read_hash(self._signed[0]["record"]["history"])
            self._is_simulated = self.network.endswith("-simulated")
        except Exception as error:
            raise DataFault("invalid", f"its {_INDEX} is malformed") from error

    def read(self, settings: Settings, start_ms: int, end_ms: int, limit: int, cursor: str | None) -> Any:
        """The newest days of a period before that of the cursor. Those that lack a file are left out."""
        length_ms = length_of_day(self.network, self.interval_ms)
        before = int(cursor) if cursor else -(-end_ms // length_ms)
        days = sorted((day for day in self._leaves if start_ms // length_ms <= day < before), reverse=True)
        page = days[:limit] if settings.pair in self.pairs else []
        with ThreadPoolExecutor(_PARALLEL) as pool:
            listed = [each for each in pool.map(partial(self._read_day, settings), page) if each is not None]
        return {"days": listed, "signed": self._signed, "next": str(page[-1]) if len(page) < len(days) and page else None}

    def read_pairs(self, settings: Settings, day: int) -> Any:
        """A day with all pairs, which show whether this one lacks any rounds."""
        listed = self._read_day(settings, day, True) if day in self._leaves else None
        return {"days": [] if listed is None else [listed], "signed": self._signed, "next": None}

    @property
    def days(self) -> Collection[int]:
        """Those that have a record, if `proof_of` them counts; none if one is missing or was added."""
        return self._leaves if self._is_whole else ()

    def proof_of(self, day: int) -> Any:
        """The signed record that proves that of a day."""
        return self._signed[self._places.get(day, 0)]

    def _read_day(self, settings: Settings, day: int, is_suspect: bool = False) -> Any:
        """None if there is no file. If the pair lacks rounds, the others show whether it had more."""
        own = self._request(settings.pair, settings, day)
        length_ms = length_of_day(self.network, self.interval_ms)
        first, next_ = (-(-each * length_ms // self.interval_ms) for each in (day, day + 1))
        is_part = is_suspect if own is None else len(own["rounds"]) < next_ - first
        names = [pair for pair in self.pairs if pair != settings.pair] if is_part else []
        files = {pair: file for pair in names if (file := self._request(pair, settings, day)) is not None}
        if own is None and not files:
            return None
        return {
            "record": (own or next(iter(files.values())))["record"],
            "historyPath": [] if day in self._places else merkle_path(self._history, self._leaves[day]),
            "signedBy": self._places.get(day, 0),
            "pairPath": own["pairPath"] if own else [],
            "rounds": own["rounds"] if own else [],
            "others": [{"pair": pair, "rounds": file["rounds"]} for pair, file in files.items()],
        }

    def _request(self, pair: str, settings: Settings, day: int) -> Any:
        """None if there is no such file, or something else in its place."""
        name = str(day) if self._is_simulated else time_of(day * DAY_MS).date().isoformat()
        file = _request(f"{self._node}v1/days/{pair}/{name}.json", settings)
        is_file = isinstance(file, dict) and {"record", "pairPath", "rounds"} <= file.keys()
        return file if is_file and isinstance(file["rounds"], list) else None


def _request(url: str, settings: Settings) -> Any:
    """None if there is no such file. Some object stores refuse what does not exist."""
    try:
        return request_json(url, settings.timeout)
    except DataFault as fault:
        if fault.status is None or fault.status >= 500 or fault.status == TOO_MANY_REQUESTS:
            raise
        return None
