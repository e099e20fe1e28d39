"""Runs the client on test/vectors/raised-quorum.json, like every other verifier."""

import json
import threading
import time
import unittest
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

from gossip_price import PriceError, latest_price

VECTORS = json.loads((Path(__file__).parents[3] / "test/vectors/raised-quorum.json").read_text())


class Handler(BaseHTTPRequestHandler):
    """Simulates a node for each case. The first segment of the path is the index of the case."""

    def do_GET(self) -> None:
        _, index, path = urlsplit(self.path).path.split("/", 2)
        responses = {
            "v1/network/versions": VECTORS["versions"],
            "v1/prices": {"prices": [VECTORS["cases"][int(index)]["row"]], "next": None},
        }
        if path not in responses:
            self.send_error(404)
            return
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(responses[path]).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


class RaisedQuorumTest(unittest.TestCase):
    def test_accepts_only_the_valid_prices(self) -> None:
        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)

        def read_price(index: int) -> Decimal:
            nodes = [f"http://127.0.0.1:{server.server_port}/{index}"]
            return latest_price("ETH-USD", nodes=nodes, pin=VECTORS["pin"], max_age=time.time()).price

        for index, case in enumerate(VECTORS["cases"]):
            with self.subTest(case["name"]):
                if case["verdict"] == "valid":
                    self.assertEqual(read_price(index), Decimal(case["row"]["price"]))
                else:
                    self.assertRaises(PriceError, read_price, index)
