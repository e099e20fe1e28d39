from __future__ import annotations

import json
import re
import time
import zlib
from http.client import HTTPException, HTTPResponse
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode, urlsplit
from urllib.request import ProxyHandler, Request, build_opener, getproxies, proxy_bypass, urlopen

from ._verify import DataFault

_HEADERS = {"User-Agent": "gossip-price-client/1.0.0"}
"""Some proxies refuse the default one."""
_DIRECT = build_opener(ProxyHandler({}))
"""For this computer, which a proxy cannot reach."""
_CHUNK_BYTES = 65_536
_GZIP = 16 + zlib.MAX_WBITS
_LARGEST_BYTES = 1 << 28
"""A short response could otherwise fill the memory."""
_DEEPEST = 64
"""Responses of nodes have at most 10 levels."""
_OTHER_BYTES = bytes(set(range(256)) - set(b"[]{}"))
TOO_MANY_REQUESTS = 429


def resource_url(node: str, path: str, query: dict[str, str]) -> str:
    return f"{node}{path}?{urlencode(query)}"


def request(url: str, timeout: float, headers: dict[str, str] | None = None) -> HTTPResponse:
    """Raises DataFault when there is no response, or an error."""
    open_ = _DIRECT.open if _is_local(url) else urlopen
    try:
        response: HTTPResponse = open_(Request(url, headers=_HEADERS | (headers or {})), timeout=timeout)
        return response
    except HTTPError as error:
        detail = _detail_of(error)
        after = error.headers.get("Retry-After", "")
        if error.code == TOO_MANY_REQUESTS and after.isdecimal() and 0 < int(after) < timeout:
            time.sleep(int(after))
            return request(url, timeout - int(after), headers)
        proxy = _proxy_of(url)
        who = f"it, or the proxy {proxy}," if proxy and not detail else "it"
        raise DataFault("unreachable", f"{who} responded with HTTP {error.code}{detail}", status=error.code) from error
    except (OSError, HTTPException) as error:
        raise _unreachable(error, _proxy_of(url)) from error


def _is_local(url: str) -> bool:
    return re.fullmatch(r"(.+\.)?localhost|127\.[\d.]+|0\.0\.0\.0|::1", urlsplit(url).hostname or "") is not None


def _proxy_of(url: str) -> str | None:
    """The host of the proxy that the environment names for an address, without its password."""
    proxy = None if _is_local(url) or proxy_bypass(urlsplit(url).netloc) else getproxies().get(urlsplit(url).scheme)
    return proxy and re.sub(r"^(\w+://)?(.*@)?|/$", "", proxy)


def parse_json(text: bytes) -> Any:
    """Raises ValueError when it is no JSON, or nested so deeply that parsing it could end the process.

    `py_ecc`, which comes with `eth-account`, raises Python's limit of recursion beyond what fits the stack.
    """
    outside_strings = text.replace(b"\\\\", b"").replace(b'\\"', b"").split(b'"')[::2]
    brackets = b"".join(outside_strings).translate(None, _OTHER_BYTES)
    for _ in range(_DEEPEST):
        brackets = brackets.replace(b"[]", b"").replace(b"{}", b"")
    if brackets:
        raise ValueError("it is nested too deeply, or incomplete")
    # Python would also read other encodings, in which strings end elsewhere.
    return json.loads(text.decode("utf-8-sig"))


def _detail_of(error: HTTPError) -> str:
    """What the node says about an error: the end of a sentence."""
    with error:
        try:
            detail = parse_json(error.read(_CHUNK_BYTES))["detail"]
        except (OSError, HTTPException, ValueError, LookupError, TypeError):
            return ""
    return f": {detail}" if isinstance(detail, str) else ""


def request_json(url: str, timeout: float) -> Any:
    """None when the response is no JSON. `timeout` is for the whole response. Raises DataFault as `request` does."""
    deadline = time.monotonic() + timeout
    body = bytearray()
    with request(url, timeout, {"Accept-Encoding": "gzip"}) as response:
        try:
            while chunk := response.read1(_CHUNK_BYTES):
                body += chunk
                if time.monotonic() > deadline:
                    raise TimeoutError
        except (OSError, HTTPException) as error:
            raise _unreachable(error) from error
        if response.length:
            raise DataFault("unreachable", "it closed the connection within its response")
        is_compressed = response.headers.get("Content-Encoding") == "gzip"
    try:
        return parse_json(zlib.decompressobj(_GZIP).decompress(body, _LARGEST_BYTES) if is_compressed else bytes(body))
    except (ValueError, zlib.error):
        return None


def _unreachable(error: Exception, proxy: str | None = None) -> DataFault:
    reason = getattr(error, "reason", error)
    if isinstance(reason, TimeoutError):
        return DataFault("unreachable", "it did not respond in time")
    way = f" through the proxy {proxy}" if proxy else ""
    return DataFault("unreachable", f"it cannot be reached{way}: {reason or type(reason).__name__}")
