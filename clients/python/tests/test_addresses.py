"""Requests to a host with several addresses."""

from __future__ import annotations

import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from concurrent.futures import Future
from decimal import Decimal
from email.message import Message
from io import BytesIO
from typing import Any
from unittest.mock import Mock, patch
from urllib.error import HTTPError
from urllib.request import HTTPSHandler, ProxyHandler, build_opener, install_opener

from gossip_price import _next_address, latest_price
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
        response = Mock()
        has_second_failed = threading.Event()

        def send(timeout: float) -> Any:
            if timeout < TIMEOUT_SECONDS:
                has_second_failed.set()
                raise TimeoutError
            has_second_failed.wait()
            return response

        self.assertIs(_next_address.open_at_any_address(send, HOST, TIMEOUT_SECONDS), response)

    def test_keeps_the_first_request_if_the_second_exceeds_a_limit(self) -> None:
        for status, is_conclusive in ((404, True), (429, False), (503, False)):
            with self.subTest(status), HTTPError(HOST, status, "", Message(), BytesIO()) as error:
                second: Future[Any] = Future()
                second.set_exception(error)
                self.assertEqual(_next_address._is_conclusive(second), is_conclusive)
