"""Past prices, from nodes that are slow, interrupted or dishonest."""

from __future__ import annotations

import json
import math
import threading
import time
import unittest
import warnings
from collections import Counter
from collections.abc import Callable
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest.mock import patch
from urllib.parse import parse_qsl, urlsplit
from zoneinfo import ZoneInfo

from eth_keys.main import KeyAPI
from eth_utils.crypto import keccak

from gossip_price import PriceError, daily_prices, latest_price, price_at, prices, watch_prices
from gossip_price import _nodes, _pages, _prices
from gossip_price._moments import EPOCH, read_moment
from gossip_price._settings import ignore, read_settings
from gossip_price._verify import is_round_at, price_digest

INTERVAL = 600
ROUNDS = 40
KEY = KeyAPI.PrivateKey(keccak(text="gossip-price test key 1"))
SIGNER = KEY.public_key.to_address()
OPTIONS: dict[str, Any] = {"signers": [SIGNER], "minimum": 1}
LAST = int(time.time()) // INTERVAL
FIRST = LAST - ROUNDS + 1
CASES = json.loads((Path(__file__).parents[3] / "test/vectors/rounds.json").read_text())["cases"]


def row_of(round_: int, key: KeyAPI.PrivateKey = KEY) -> dict[str, Any]:
    """The price of a round, observed at its start: the number of the round from 1."""
    settings = read_settings("ETH-USD", OPTIONS | {"nodes": ["http://node"]})
    value, observed_ms, signer = (round_ - FIRST + 1) * 10**18, round_ * INTERVAL * 1000, key.public_key.to_address()
    id_ = price_digest(settings, value, round_, observed_ms, "coinbase", signer)
    parts = key.sign_msg_hash(bytes.fromhex(id_[2:])).to_bytes()
    signature = "0x" + (parts[:64] + bytes([parts[64] + 27])).hex()
    message = {"pair": "ETH-USD", "price": str(value), "round": str(round_), "observedAt": str(observed_ms)}
    message |= {"source": "coinbase", "proposer": signer}
    proof = {"id": id_, "typedData": {"message": message}, "signatures": [{"signer": signer, "signature": signature}]}
    return {"network": "gossip-price", "round": round_, "disputed": False, "proof": proof}


ROWS = [row_of(round_) for round_ in range(LAST, FIRST - 1, -1)]


class Nodes(ThreadingHTTPServer):
    """Several nodes, each below a path."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.rows: dict[str, list[Any]] = {}
        self.answers: dict[str, Callable[[int], bool]] = {}
        """Whether a request gets a response, by its number from 0."""
        self.requests: Counter[str] = Counter()
        self.agents: set[str] = set()

    def add(self, name: str, rows: list[Any] = ROWS, answers: Callable[[int], bool] = lambda number: True) -> str:
        self.rows[name], self.answers[name] = rows, answers
        return f"http://127.0.0.1:{self.server_port}/{name}"


class Handler(BaseHTTPRequestHandler):
    server: Nodes

    def do_GET(self) -> None:
        self.server.agents.add(self.headers["User-Agent"])
        url = urlsplit(self.path)
        _, node, *_, resource = url.path.split("/")
        if resource == "stream":
            return
        if resource in ("signed", "index.json"):  # The node is older than signed days.
            self.send_error(404)
            return
        number = self.server.requests[node]
        self.server.requests[node] += 1
        if not self.server.answers[node](number):
            return
        query = dict(parse_qsl(url.query))
        end_ms = (datetime.fromisoformat(query.get("to", "9999-01-01T00:00:00+00:00")) - EPOCH) / timedelta(milliseconds=1)
        rows = [row for row in self.server.rows[node] if row["round"] * INTERVAL * 1000 < end_ms]
        start = int(query.get("cursor", 0))
        end = start + int(query["limit"])
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"prices": rows[start:end], "next": str(end) if end < len(rows) else None}).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


def at(round_: float) -> datetime:
    """The time of a round from 1."""
    return EPOCH + timedelta(seconds=(FIRST - 1 + round_) * INTERVAL)


def numbers(found: Any) -> list[int]:
    return [int(each) for each in (found["price"] if hasattr(found, "columns") else (price.price for price in found))]


class PastTest(unittest.TestCase):
    def setUp(self) -> None:
        # Pages are small, and nobody waits for time to pass.
        changes = ((_pages, "_FIRST_PAGE", 5), (_pages, "_LARGEST_PAGE", 10), (_pages, "FIRST_RETRY_SECONDS", 0))
        for module, name, value in (*changes, (_nodes, "OTHERS_SECONDS", 0), (_prices, "_RETRY_SECONDS", 0)):
            patched = patch.object(module, name, value)
            patched.start()
            self.addCleanup(patched.stop)
        self.nodes = Nodes()
        threading.Thread(target=self.nodes.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.nodes.server_close)
        self.addCleanup(self.nodes.shutdown)

    def test_returns_every_round_from_interrupted_nodes_and_reports_progress(self) -> None:
        node = self.nodes.add("restarted", answers=lambda number: number not in (2, 3, 5))
        parts: list[float] = []
        found = prices("ETH-USD", at(1), nodes=[node], on_progress=parts.append, **OPTIONS)
        self.assertEqual(numbers(found), list(range(1, ROUNDS + 1)))
        self.assertEqual((parts, parts[-1]), (sorted(parts), 1))
        self.assertNotIn("urllib", str(self.nodes.agents))

    def test_names_what_is_missing(self) -> None:
        node = self.nodes.add("stopped", answers=lambda number: number < 3)
        with self.assertRaisesRegex(PriceError, f"from {at(1):%Y-%m-%dT%H:%M}.* to .* could not be read") as caught:
            prices("ETH-USD", at(1), nodes=[node], **OPTIONS)
        self.assertEqual(caught.exception.code, "unreachable")

    def test_finds_rounds_that_a_faster_node_hides(self) -> None:
        is_delivered = threading.Event()
        hiding = self.nodes.add("hiding", ROWS[:3] + ROWS[-3:])
        # The first request is for the newest price.
        slow = self.nodes.add("slow", answers=lambda number: number == 0 or is_delivered.wait(60))
        parts: list[float] = []

        def on_progress(part: float) -> None:
            parts.append(part)
            is_delivered.set()

        found = prices("ETH-USD", at(1), nodes=[hiding, slow], on_progress=on_progress, **OPTIONS)
        self.assertEqual(numbers(found), list(range(1, ROUNDS + 1)))

    def test_watches_all_rounds_after_a_given_one(self) -> None:
        node = self.nodes.add("restarted", answers=lambda number: number not in (1, 3))
        watched = watch_prices("ETH-USD", nodes=[node], after_round=FIRST + 4, **OPTIONS)
        self.assertEqual([int(next(watched).price) for _ in range(ROUNDS - 5)], list(range(6, ROUNDS + 1)))

    def test_price_at_a_moment(self) -> None:
        options = OPTIONS | {"nodes": [self.nodes.add("node", [row for row in ROWS if not 20 < row["round"] - FIRST < 30])]}
        self.assertEqual(price_at("ETH-USD", at(3.5), **options).price, Decimal(3))
        self.assertEqual(numbers(price_at("ETH-USD", [at(7), at(2.9)], **options)), [7, 2])
        self.assertEqual(price_at("ETH-USD", [at(7), at(2.9)], plain=True, **options), [7.0, 2.0])
        gap = f"between {at(21).isoformat()} and {at(25).isoformat()}"
        with self.assertRaisesRegex(PriceError, gap.replace("+", r"\+")):
            price_at("ETH-USD", at(25), **options)
        self.assertEqual(price_at("ETH-USD", at(25), max_age=3600, **options).price, Decimal(21))
        missing: list[tuple[str, int]] = []
        found = price_at("ETH-USD", [at(25), at(7)], on_missing=lambda error, index: missing.append((error.code, index)), **options)
        self.assertEqual(([each and each.price for each in found], missing), ([None, Decimal(7)], [("too-old", 0)]))

    def test_a_column_with_an_empty_time(self) -> None:
        options = OPTIONS | {"nodes": [self.nodes.add("node")]}
        column: list[Any] = [at(7), None, math.nan, at(2.9)]
        missing: list[tuple[str, int]] = []
        found = price_at("ETH-USD", column, on_missing=lambda error, index: missing.append((error.code, index)), **options)
        self.assertEqual([each and each.price for each in found], [Decimal(7), None, None, Decimal(2)])
        self.assertEqual(missing, [("no-price", 1), ("no-price", 2)])
        with self.assertRaisesRegex(PriceError, "no time at index 1; there is no time at index 2$"):
            price_at("ETH-USD", column, **options)
        with self.assertRaisesRegex(PriceError, "the time at index 1 is 'yesterday'"):
            price_at("ETH-USD", [" ", "yesterday"], on_missing=ignore, **options)
        with self.assertRaisesRegex(PriceError, "at index 9; and 990 more: on_missing"):
            price_at("ETH-USD", [None] * 1000, **options)

    def test_a_number_is_no_time(self) -> None:
        seconds: Any = int(at(7).timestamp())
        for moment in (seconds, [seconds]):
            with self.assertRaisesRegex(PriceError, f"is {seconds}, it must be a date"):
                price_at("ETH-USD", moment, **OPTIONS | {"nodes": [self.nodes.add("node")]})

    def test_daily_prices(self) -> None:
        node = self.nodes.add("node", [row for row in ROWS if row["round"] != FIRST + 9])
        for zone in (None, "Asia/Tokyo"):
            found = daily_prices("ETH-USD", at(1), nodes=[node], time_zone=zone, **OPTIONS)
            days = list(found.itertuples()) if hasattr(found, "columns") else found
            self.assertEqual((days[-1].close, sum(day.rounds for day in days)), (ROUNDS, ROUNDS - 1))
            self.assertEqual(max(day.high for day in days), ROUNDS)
            self.assertGreaterEqual(sum(day.missing for day in days), 1)

        hours = ("15:00", "16:00")
        found = daily_prices("ETH-USD", at(1), nodes=[node], time_zone="Europe/London", hours=hours, **OPTIONS)
        days = list(found.itertuples()) if hasattr(found, "columns") else found
        self.assertEqual([day.rounds + day.missing for day in days[:-1]], [6] * (len(days) - 1))
        with self.assertRaisesRegex(PriceError, "hours"):
            daily_prices("ETH-USD", at(1), nodes=[node], hours=("16:00", "15:00"), **OPTIONS)

    def test_moments(self) -> None:
        options = OPTIONS | {"nodes": [self.nodes.add("node")]}
        day = at(1).date()
        for start in (day, day.isoformat(), datetime(day.year, day.month, day.day, tzinfo=timezone.utc)):
            self.assertEqual(numbers(prices("ETH-USD", start, at(3), **options)), [1, 2])
        exported = [at(2.5).strftime(f"%Y-%m-%d %H:%M:%S{end}") for end in (" UTC", ".25+00", "Z")]
        self.assertEqual(numbers(price_at("ETH-USD", exported, **options)), [2, 2, 2])
        with self.assertRaises(PriceError):
            prices("ETH-USD", "20.11.2026", **options)
        with self.assertRaisesRegex(PriceError, "is after the end"):
            daily_prices("ETH-USD", at(3), at(1), **options)
        with self.assertWarnsRegex(UserWarning, "is after the end"):
            self.assertEqual(len(prices("ETH-USD", at(3), at(1), **options)), 0)
        with self.assertRaisesRegex(PriceError, "in the future"):
            daily_prices("ETH-USD", "2999-01-01", "2999-02-01", **options)
        with self.assertRaisesRegex(PriceError, "its rounds last 600 s, but interval is 60"):
            latest_price("ETH-USD", interval=60, **options)
        with self.assertRaisesRegex(TypeError, "did you mean max_age"):
            latest_price("ETH-USD", maxAge=5, **options)

    def test_warns_of_local_times_that_clocks_skipped_or_showed_twice(self) -> None:
        berlin = ZoneInfo("Europe/Berlin")
        for text, start, warning in (
            ("2025-03-30T02:30:00", "2025-03-30T01:30:00Z", "never showed 2025-03-30 02:30:00"),
            ("2025-10-26T02:30:00", "2025-10-26T00:30:00Z", "twice: .* 2025-10-26T00:30:00.*, not 2025-10-26T01:30:00"),
        ):
            with self.assertWarnsRegex(UserWarning, warning):
                self.assertEqual(read_moment(text, berlin), read_moment(start, berlin))
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            for moment in ("2025-03-30T03:00:00", "2025-10-26T02:30:00+01:00", datetime(2025, 10, 26, 2, 30, fold=1)):
                read_moment(moment, berlin)

    def test_warns_of_times_without_a_time_zone(self) -> None:
        options = OPTIONS | {"nodes": [self.nodes.add("node")]}
        local = at(7).astimezone().replace(tzinfo=None)
        with self.assertWarnsRegex(UserWarning, "read as local time, .*time_zone='UTC'") as warned:
            self.assertEqual(numbers(price_at("ETH-USD", [local], **options)), [7])
        self.assertEqual(warned.filename, __file__)
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.assertEqual(numbers(price_at("ETH-USD", [at(7).replace(tzinfo=None)], time_zone="UTC", **options)), [7])

    def test_prices_without_a_price(self) -> None:
        node = self.nodes.add("node")
        now = datetime.now(timezone.utc)
        self.assertEqual(len(prices("ETH-USD", now + timedelta(minutes=9), now, nodes=[node], **OPTIONS)), 0)
        empty = self.nodes.add("empty", [])
        self.assertEqual(len(prices("ETH-USD", at(1), nodes=[empty], **OPTIONS)), 0)
        silent = self.nodes.add("silent", answers=lambda number: False)
        with self.assertRaisesRegex(PriceError, "silent/: it cannot be reached"):
            prices("ETH-USD", at(1), nodes=[empty, silent], **OPTIONS)

    def test_rounds_and_times(self) -> None:
        for case in CASES:
            with self.subTest(case["name"]):
                known = is_round_at(case["round"], case["observedAt"], 1000 * case["interval"])
                unknown = is_round_at(case["round"], case["observedAt"], None)
                self.assertEqual((known, unknown), (case["isValid"], case["fitsWholeSeconds"]))


if __name__ == "__main__":
    unittest.main()
