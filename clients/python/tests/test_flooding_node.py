"""Tests a node that sends too much. test/unit/client/flooding-node.test.ts has the same cases."""

import gzip
import threading
import time
import unittest
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from unittest.mock import patch

from gossip_price import _request, _watch_prices, watch_prices
from gossip_price._errors import NodeError
from test_clients import OPTIONS, Nodes

MIB = 1_024 * 1_024
TIMEOUT_SECONDS = 100


class LargeResponses(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/day":
            self.start_response(200, {})
            self.wfile.write(b" " * (40 * MIB) + b"[]")
        elif self.path == "/gzip":
            self.start_response(200, {"Content-Encoding": "gzip"})
            self.wfile.write(gzip.compress(bytes(129 * MIB), compresslevel=1))
        elif self.path == "/redirect":
            self.start_response(302, {"Location": "day"})
            self.send_until_closed()
        elif self.path == "/loop":
            self.start_response(302, {"Location": "loop"})
        elif self.path.startswith("/redirect-to?"):
            self.start_response(302, {"Location": self.path.partition("?")[2]})
        else:
            self.start_response(200, {})
            self.send_until_closed()

    def start_response(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def send_until_closed(self) -> None:
        """The limit only protects the test's machine from a client that reads on."""
        with suppress(OSError):
            for _ in range(256):
                self.wfile.write(bytes(MIB))
            fully_read_paths.add(self.path)

    def log_message(self, *arguments: Any) -> None:
        pass


fully_read_paths: set[str] = set()


class Finished(Exception):
    """Ends a watch that would otherwise go on forever."""


class FloodingNodeTest(unittest.TestCase):
    def serve(self, server: Any) -> None:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)

    def request(self, path: str) -> Any:
        server = ThreadingHTTPServer(("127.0.0.1", 0), LargeResponses)
        self.serve(server)
        return _request.request_json(f"http://127.0.0.1:{server.server_port}{path}", TIMEOUT_SECONDS)

    def test_gives_up_on_an_endless_response(self) -> None:
        with self.assertRaisesRegex(NodeError, "128 MiB"):
            self.request("/endless")
        self.assertNotIn("/endless", fully_read_paths)

    def test_gives_up_on_a_response_that_is_too_large_after_decompression(self) -> None:
        with self.assertRaisesRegex(NodeError, "128 MiB"):
            self.request("/gzip")

    def test_follows_a_redirect_to_a_large_day_file_without_reading_the_body_of_the_redirect(self) -> None:
        self.assertEqual(self.request("/redirect"), [])
        self.assertNotIn("/redirect", fully_read_paths)

    def test_gives_up_on_endless_redirects(self) -> None:
        with self.assertRaisesRegex(NodeError, "HTTP 302"):
            self.request("/loop")

    def test_reports_a_redirect_to_an_invalid_url_as_a_problem_of_the_node(self) -> None:
        for location in ("http://[", "http://127.0.0.1:port/", "http://empty..label/", "other:path"):
            with self.subTest(location), self.assertRaises(NodeError):
                self.request(f"/redirect-to?{location}")

    def test_repeated_events_cause_a_burst_of_polls_and_then_four_per_second(self) -> None:
        nodes = Nodes()
        self.serve(nodes)
        now = [time.monotonic()]
        poll_times: list[float] = []
        announce: list[Any] = []
        subscribed = threading.Event()
        refresh_trust = _watch_prices.refresh_trust

        def follow_rounds(node: str, pair: str, provisional: bool, stop: Any, on_round: Any, on_gap: Any) -> None:
            announce.append(on_round)
            subscribed.set()

        def start_poll(settings: Any) -> Any:
            poll_times.append(now[0])
            if len(poll_times) == 16:
                raise Finished
            subscribed.wait()
            announce[0](float("inf"))
            return refresh_trust(settings)

        def sleep(seconds: float, stop_event: Any) -> None:
            now[0] += seconds

        replacements = {"follow_rounds": follow_rounds, "refresh_trust": start_poll, "sleep_unless_stopped": sleep}
        options = OPTIONS | {"nodes": [nodes.add("exact")], "on_problem": lambda problem: None}
        with patch.multiple(_watch_prices, **replacements), patch.object(time, "monotonic", lambda: now[0]):
            with self.assertRaises(Finished):
                list(watch_prices("ETH-USD", **options))
        self.assertEqual(poll_times[7], poll_times[0])
        self.assertAlmostEqual(poll_times[15] - poll_times[7], 2)


if __name__ == "__main__":
    unittest.main()
