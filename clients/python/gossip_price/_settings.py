from __future__ import annotations

import difflib
import math
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NoReturn, TypedDict
from urllib.parse import urlsplit
from zoneinfo import ZoneInfo

from eth_utils.address import is_checksum_address

from ._types import NodeProblem, PriceError


class Options(TypedDict, total=False):
    """What every function takes. Those that only concern other functions are ignored."""

    nodes: Sequence[str]
    """Addresses of nodes, also with a path. All are asked, and one that responds is enough. Required."""
    signers: Sequence[str] | None
    """All signers of the network, as in GP_SIGNERS. Required without `pin`."""
    minimum: int
    """How many of them must have signed a price. By default 3."""
    network: str
    """The name of the network, as in GP_NETWORK. By default gossip-price."""
    interval: int | None
    """The length of a round, in seconds. Without it, any whole number of seconds counts that fits a price, and the key of a
    former signer could sign old rounds today."""
    pin: str | None
    """In place of signers, minimum, network and interval, the hash of any version of a network that is described by signed
    versions: they follow from it for each round, also after changes."""
    max_age: float | None
    """The greatest age of a price, in seconds. By default 900, and two rounds for the price at a moment."""
    timeout: float
    """How long a node may take for each response, in seconds. By default 10. For the newest price, the others have one
    second more than the first."""
    provisional: bool
    """Whether prices count as soon as they are signed, within seconds, and not only when they are written: as soon as
    `minimum` proposals of a round have enough signatures. Such a price may still change."""
    time_zone: str | None
    """In which days begin, such as Europe/Berlin, and times without a time zone are. By default, days are in UTC and times
    local."""
    hours: tuple[str, str] | None
    """For `daily_prices`: only the rounds that begin in these hours of each day, in `time_zone`, such as ("15:00", "16:00")."""
    on_missing: Callable[[PriceError, int], None] | None
    """For `price_at` with a list: is told of each moment without a price, also where the list has no time, and of its index. The
    result then has None there; without this function, the whole request fails."""
    after_round: int | None
    """For `watch_prices`: begin with the round after this one, to continue where an earlier process stopped."""
    on_problem: Callable[[NodeProblem], None] | None
    """Called for each node that doesn't respond or returns invalid data. It replaces the warnings of `watch_prices`."""
    on_progress: Callable[[float], None] | None
    """Is told how much of a long request is done, from 0 to 1."""


@dataclass(frozen=True)
class Settings:
    """Valid options."""

    pair: str
    nodes: tuple[str, ...]
    """Each once, with a slash at its end."""
    signers: dict[str, list[tuple[int, float]]]
    """The first and last rounds in which each may sign."""
    quorums: tuple[tuple[int, int], ...]
    """How many signers make a quorum, each from a first round on."""
    max_age: float
    """Seconds."""
    network: str
    interval_ms: int | None
    timeout: float
    """Seconds."""
    provisional: bool
    pin: str | None
    """The hash of a version of the network, from which network, signers, quorums and interval follow."""
    time_zone: ZoneInfo | None
    hours: tuple[str, str] | None
    after_round: int | None
    on_problem: Callable[[NodeProblem], None]
    on_progress: Callable[[float], None]
    versions: tuple[dict[str, Any], ...] = ()
    """The versions of the network that the others follow from, if one is pinned and they are known."""
    files: dict[str, Any] = field(default_factory=dict, compare=False)
    """The files of signed days that each node has, or None, as far as it was asked."""

    def minimum_in(self, round_: float) -> int:
        return next((minimum for first, minimum in reversed(self.quorums) if first <= round_), self.quorums[0][1])

    def allows(self, signer: object, round_: float) -> bool:
        ranges = self.signers.get(signer, []) if isinstance(signer, str) else []
        return any(first <= round_ <= last for first, last in ranges)


def ignore(event: object) -> None:
    """Instead of a callback."""


def read_settings(pair: str, options: Mapping[str, Any]) -> Settings:
    """Raises PriceError when an option is invalid: nothing is left unverified by mistake."""
    for name in options.keys() - Options.__annotations__.keys():
        near = difflib.get_close_matches(name.lower(), Options.__annotations__, 1)
        hint = f"did you mean {near[0]}?" if near else f"there are {', '.join(Options.__annotations__)}"
        raise TypeError(f"there is no option {name}: {hint}")
    if not re.fullmatch(r"[A-Z0-9]{1,16}-[A-Z0-9]{1,16}", str(pair)):
        _fail("pair", pair, "BASE-QUOTE in capitals, such as ETH-USD")
    network = options.get("network", "gossip-price")
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", str(network)):
        _fail("network", network, "the name of a network")
    max_age = options.get("max_age")
    max_age = 900 if max_age is None else max_age
    timeout = options.get("timeout", 10)
    for name, seconds in (("max_age", max_age), ("timeout", timeout)):
        if not isinstance(seconds, (int, float)) or math.isnan(seconds) or seconds <= 0:
            _fail(name, seconds, "a positive number of seconds")
    interval = options.get("interval")
    if interval is not None and (not isinstance(interval, int) or interval <= 0):
        _fail("interval", interval, "the length of a round, a whole number of seconds, such as 600")
    provisional = options.get("provisional", False)
    if not isinstance(provisional, bool):
        _fail("provisional", provisional, "True or False")
    signers, minimum, pin = options.get("signers"), options.get("minimum", 3), options.get("pin")
    allowed: dict[str, list[tuple[int, float]]] = {}
    if pin is not None:
        pin = pin.strip() if isinstance(pin, str) else pin
        is_alone = signers is None and minimum == 3 and network == "gossip-price" and interval is None
        if not is_alone or not re.fullmatch(r"0x[0-9a-f]{64}", str(pin)):
            _fail("pin", pin, "the fingerprint of a network, without signers, minimum, network and interval")
    elif signers is None:
        raise PriceError("options", "pin or signers is required: pass the network's fingerprint, or its signers' addresses")
    else:
        for text in _texts("signers", signers):
            address, first, last = _read_signer(text)
            allowed.setdefault(address, []).append((first, last))
        if isinstance(minimum, bool) or not isinstance(minimum, int) or not 1 <= minimum <= len(allowed):
            _fail("minimum", minimum, f"a whole number from 1 to the number of signers, {len(allowed)}")
    return Settings(
        pair=pair,
        nodes=tuple(dict.fromkeys(_node_url(text) for text in _texts("nodes", options.get("nodes")))),
        signers=allowed,
        quorums=() if pin is not None else ((0, minimum),),
        max_age=max_age,
        network=network,
        interval_ms=None if interval is None else 1000 * interval,
        timeout=timeout,
        provisional=provisional,
        pin=pin,
        time_zone=_time_zone(options.get("time_zone")),
        hours=_hours(options.get("hours")),
        after_round=options.get("after_round"),
        on_problem=options.get("on_problem") or ignore,
        on_progress=options.get("on_progress") or ignore,
    )


def _hours(hours: Any) -> tuple[str, str] | None:
    if hours is None:
        return None
    texts = [str(each) for each in hours]
    is_valid = len(texts) == 2 and all(re.fullmatch(r"([01]\d|2[0-3]):[0-5]\d|24:00", each) for each in texts)
    if not is_valid or texts[0] >= texts[1]:
        _fail("hours", hours, 'two times, such as ("15:00", "16:00")')
    return texts[0], texts[1]


def _time_zone(name: Any) -> ZoneInfo | None:
    try:
        return None if name is None else ZoneInfo(name)
    except Exception:  # Of several kinds, by what is wrong with the name.
        _fail("time_zone", name, "a time zone, such as UTC or Europe/Berlin; on Windows, install tzdata")


def _texts(name: str, value: Sequence[str] | None) -> Sequence[str]:
    if isinstance(value, str) or not value or not all(isinstance(item, str) for item in value):
        _fail(name, value, "a list with at least one text")
    return value


def _read_signer(text: str) -> tuple[str, int, float]:
    match = re.fullmatch(r"(0x[0-9a-fA-F]{40})(?:@(\d*)-(\d*))?", text.strip())
    if match is None:
        _fail("signers", text, "ADDRESS or ADDRESS@FROM-TO")
    address, first, last = match.groups()
    digits = address[2:]
    if digits not in (digits.lower(), digits.upper()) and not is_checksum_address(address):
        _fail("signers", text, "an address with a correct checksum, or without capitals")
    return address.lower(), int(first or 0), int(last) if last else math.inf


def _node_url(text: str) -> str:
    url = urlsplit(text.strip())
    if "@" in url.netloc:
        _fail("nodes", f"{url.scheme}://…@{url.hostname}", "an address without a user and password")
    if url.scheme not in ("http", "https") or not url.netloc:
        _fail("nodes", text, "an address with https:// or http://")
    return f"{url.scheme}://{url.netloc}{url.path.rstrip('/')}/"


def _fail(name: str, value: object, expected: str) -> NoReturn:
    raise PriceError("options", f"{name} is {value!r}, it must be {expected}")
