"""Tests how much work one node can cause. test/unit/client/work-limits.test.ts has the same cases."""

import json
import threading
import unittest
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

from gossip_price import _eip712, _pinned_trust
from gossip_price._errors import NodeError
from gossip_price._settings import parse_settings
from gossip_price._stop_event import StoppedError
from gossip_price._verify_results import Download, verify_signatures
from gossip_price._verify_statement import ListedStatement, parse_listed_statement
from gossip_price._version_encoding import compute_version_id

VECTORS = json.loads((Path(__file__).parents[3] / "test/vectors/client-calls.json").read_text())
ROW = VECTORS["rows"]["44 median"]
FIRST_VERSION, SECOND_VERSION = VECTORS["files"]["versions after a replacement"]["v1/network/versions"]
NODES = ["http://127.0.0.1:1/a/", "http://127.0.0.1:1/b/"]


def falsify(signatures: list[Any], count: int) -> list[Any]:
    """Returns `count` invalid signatures for each signer."""
    return [
        {"signer": item["signer"], "signature": f"{item['signature'][:-6]}{index:04x}1b"}
        for item in signatures
        for index in range(count)
    ]


def parse_row(signatures: list[Any]) -> ListedStatement:
    settings = parse_settings("ETH-USD", VECTORS["options"] | {"nodes": NODES})
    return parse_listed_statement(ROW | {"proof": ROW["proof"] | {"signatures": signatures}}, settings)


def create_false_versions(count: int) -> list[Any]:
    signatures = falsify(SECOND_VERSION["signatures"][:1], 50)
    return [
        {"version": SECOND_VERSION["version"] | {"number": 100 + index}, "signatures": signatures}
        for index in range(count)
    ]


def read_chain(versions_by_node: list[list[Any]], stop_event: threading.Event | None = None) -> list[Any]:
    settings = parse_settings("ETH-USD", {"nodes": NODES, "pin": compute_version_id(FIRST_VERSION["version"])})
    responses = dict(zip(NODES, versions_by_node, strict=False))
    with patch.object(_pinned_trust, "request_from_all_nodes", return_value=responses):
        return list(_pinned_trust.refresh_trust(replace(settings, stop_event=stop_event)).versions)


class WorkLimitsTest(unittest.TestCase):
    def setUp(self) -> None:
        patcher = patch.object(_eip712, "is_valid_signature", wraps=_eip712.is_valid_signature)
        self.verify = patcher.start()
        self.addCleanup(patcher.stop)

    def stop_at_first_signature(self) -> threading.Event:
        stop_event = threading.Event()
        self.verify.side_effect = lambda *_: stop_event.set()
        return stop_event

    def test_an_invented_row_costs_two_signatures(self) -> None:
        self.assertIsInstance(parse_row(falsify(ROW["proof"]["signatures"], 20)).verify(), NodeError)
        self.assertEqual(self.verify.call_count, 2)

    def test_one_damaged_copy_of_each_signature_does_no_harm(self) -> None:
        signatures = ROW["proof"]["signatures"]
        self.assertIsInstance(parse_row([*falsify(signatures, 1), *signatures]).verify(), ListedStatement)

    def test_false_versions_cost_few_signatures_and_do_not_displace_those_of_another_node(self) -> None:
        chain = read_chain([[FIRST_VERSION, *create_false_versions(100)], [FIRST_VERSION, SECOND_VERSION]])
        self.assertEqual(len(chain), 2)
        self.assertEqual(self.verify.call_count, 16 * 2 + len(SECOND_VERSION["signatures"]))

    def test_the_stop_event_ends_the_verification_of_one_round(self) -> None:
        statements = {f"{index}": parse_row(ROW["proof"]["signatures"]) for index in range(4)}
        with self.assertRaises(StoppedError):
            verify_signatures([Download(NODES[0], statements)], lambda _: None, self.stop_at_first_signature())
        self.assertEqual(self.verify.call_count, 1)

    def test_the_stop_event_ends_the_verification_of_versions(self) -> None:
        with self.assertRaises(StoppedError):
            read_chain([[FIRST_VERSION, *create_false_versions(4)]], self.stop_at_first_signature())
        self.assertEqual(self.verify.call_count, 2)


if __name__ == "__main__":
    unittest.main()
