"""Requests to a host with several addresses."""

import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from collections.abc import Callable
from concurrent.futures import Future
from decimal import Decimal
from email.message import Message
from io import BytesIO
from typing import Any
from unittest.mock import MagicMock, Mock, patch
from urllib.error import HTTPError
from urllib.request import HTTPSHandler, ProxyHandler, build_opener, install_opener

from gossip_price import _next_address, _request, latest_price
from gossip_price._errors import NodeError
from test_clients import OPTIONS, Nodes

HOST = "prices.example"
DEAD_ADDRESS = ("127.0.0.1", 0)
TIMEOUT_SECONDS = 100


class DeadAddressTest(unittest.TestCase):
    def setUp(self) -> None:
        self.nodes = Nodes()
        self.addCleanup(self.nodes.server_close)
        self.addCleanup(install_opener, None)
        has_ended = threading.Event()
        self.addCleanup(has_ended.set)
        real_connect = socket.socket.connect

        def connect(connection: socket.socket, address: Any) -> None:
            """At the dead address, a short timeout passes immediately, and the whole one only after the test."""
            if address != DEAD_ADDRESS:
                return real_connect(connection, address)
            if connection.gettimeout() == TIMEOUT_SECONDS:
                has_ended.wait()
            raise TimeoutError

        addresses = [DEAD_ADDRESS, self.nodes.server_address]
        records = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", address) for address in addresses]
        for patcher in (
            patch("socket.getaddrinfo", return_value=records),
            patch("socket.socket.connect", connect),
            patch.object(_next_address, "_HEAD_START_FRACTION", 0),
            patch.dict(os.environ, no_proxy="*"),
        ):
            patcher.start()
            self.addCleanup(patcher.stop)

    def get_price(self, scheme: str, *handlers: HTTPSHandler) -> Decimal:
        install_opener(build_opener(ProxyHandler({}), *handlers))
        threading.Thread(target=self.nodes.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.nodes.shutdown)
        node = self.nodes.add("exact").replace("http://127.0.0.1", f"{scheme}://{HOST}")
        return latest_price("ETH-USD", **OPTIONS | {"nodes": [node], "timeout": TIMEOUT_SECONDS}).price

    def test_tries_the_next_address(self) -> None:
        self.assertEqual(self.get_price("http"), Decimal("3021.455"))

    @unittest.skipUnless(shutil.which("openssl"), "needs openssl")
    def test_does_so_over_https_with_the_opener_of_the_application(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            command = f"openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN={HOST}"
            subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)
            server_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            server_context.load_cert_chain(f"{directory}/cert.pem", f"{directory}/key.pem")
            client_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            client_context.load_verify_locations(f"{directory}/cert.pem")
        self.nodes.socket = server_context.wrap_socket(self.nodes.socket, server_side=True)
        self.assertEqual(self.get_price("https", HTTPSHandler(context=client_context)), Decimal("3021.455"))

    def test_still_waits_for_a_slow_node(self) -> None:
        for status in (None, 429, 503):
            with self.subTest(status):
                error = TimeoutError() if status is None else HTTPError(HOST, status, "", Message(), BytesIO())
                self.assertEqual(request_from_slow_node(Mock(side_effect=error)), "first")

    def test_keeps_the_first_request_if_the_body_of_the_second_stalls(self) -> None:
        second = create_response(b'"sec', TimeoutError())
        self.assertEqual(request_from_slow_node(lambda: second), "first")

    def test_accepts_that_the_second_request_finds_nothing(self) -> None:
        with self.assertRaises(NodeError) as caught:
            request_from_slow_node(Mock(side_effect=HTTPError(HOST, 404, "", Message(), BytesIO())))
        self.assertEqual(caught.exception.status, 404)


def create_response(*chunks: bytes | Exception) -> MagicMock:
    response = MagicMock(length=0, read1=Mock(side_effect=[*chunks, b""]))
    response.__enter__.return_value = response
    return response


def request_from_slow_node(respond_to_second: Callable[[], Any]) -> Any:
    """The first request gets its response only once the client has decided to wait for it."""
    is_awaited = threading.Event()

    class ObservedFuture(Future[Any]):
        def result(self, timeout: float | None = None) -> Any:
            # The calling thread only waits for the thread that makes this decision.
            if threading.current_thread() is not threading.main_thread():
                is_awaited.set()
            return super().result(timeout)

    def open_url(_: Any, timeout: float) -> Any:
        if timeout < TIMEOUT_SECONDS:
            return respond_to_second()
        is_awaited.wait()
        return create_response(b'"first"')

    with patch.object(_request, "urlopen", open_url), patch.object(_next_address, "Future", ObservedFuture):
        return _request.request_json(f"http://{HOST}/", TIMEOUT_SECONDS)
