from __future__ import annotations

import math
import re
import time
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Any

from eth_account.messages import encode_typed_data
from eth_hash.auto import keccak
from eth_keys.main import KeyAPI

from ._settings import Settings
from ._types import OF_FUTURE, Signature

_PRICE_TYPE = keccak(b"Price(string pair,uint256 price,uint64 round,uint64 observedAt,string source,address proposer)")
_HALF_ORDER = 0x7FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF5D576E7357A4501DDFE92F46681B20A0
_FUTURE_SECONDS = 60
_SIGNATURES_LIMIT = 64
"""The most that a statement has. A node could otherwise keep its clients busy with invalid ones."""


class DataFault(Exception):
    """Why a response of a node cannot be used."""

    def __init__(self, code: str, message: str, *, status: int | None = None, round_: int | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.status = status
        """Of an HTTP error."""
        self.round = round_
        """Of a statement that too few have signed."""


@dataclass(frozen=True)
class Statement:
    """A statement as a node lists it: all but its signatures is verified."""

    id: str
    value: int
    round: int
    observed_ms: int
    source: str
    proposer: str
    disputed: bool
    provisional: bool
    """Whether the node has not written it yet."""
    signatures: tuple[Signature, ...]
    """By trusted signers, as far as the node says so: those of the proposer first. Others can be among them more than once."""
    minimum: int

    @property
    def slot(self) -> tuple[int, str]:
        return self.round, self.proposer

    @cached_property
    def _quorum(self) -> dict[str, Signature]:
        """As many valid signatures as are needed. No others are verified: each takes up to 9 ms."""
        return valid_among(self.id, self.signatures, self.minimum)

    def signature_fault(self) -> DataFault | None:
        """Why it has no quorum."""
        if self.proposer not in self._quorum:
            return DataFault("invalid", f"the signature of {self.proposer}, who proposed {self.id}, is invalid")
        if len(self._quorum) < self.minimum:
            signers = f"{len(self._quorum)} of your signers have valid signatures"
            return DataFault("invalid", f"{signers} on {self.id}, not {self.minimum}")
        return None


def read_statement(row: Any, settings: Settings) -> Statement:
    """Reads an item of /v1/prices?proof=true, of which only the proof is used. Raises DataFault."""
    try:
        return _read(row, settings)
    except DataFault:
        raise
    except Exception as error:
        raise DataFault("invalid", "it returned malformed data") from error


def _read(row: Any, settings: Settings) -> Statement:
    if row["network"] != settings.network:
        raise DataFault("invalid", f"its prices are of the network {row['network']}, not {settings.network}: correct the option network")
    proof, message = row["proof"], row["proof"]["typedData"]["message"]
    if message["pair"] != settings.pair:
        raise DataFault("invalid", f"it returned a price of {message['pair']}")
    value, round_, observed_ms = (int(message[name]) for name in ("price", "round", "observedAt"))
    source, proposer = str(message["source"]), message["proposer"].lower()
    id_ = price_digest(settings, value, round_, observed_ms, source, proposer)
    if id_ != proof["id"] or value <= 0:
        raise DataFault("invalid", f"the price with the id {proof['id']} is not what was signed")
    if observed_ms > (time.time() + _FUTURE_SECONDS) * 1000:
        raise DataFault("invalid", OF_FUTURE)
    if not is_round_at(round_, observed_ms, settings.interval_ms):
        seconds = possible_seconds(round_, observed_ms)
        if settings.interval_ms is not None and settings.pin is None and len(seconds) == 1:
            text = f"its rounds last {seconds[0]} s, but interval is {settings.interval_ms // 1000}"
            raise DataFault("invalid", text)
        raise DataFault("invalid", f"the round and the time of the price with the id {id_} contradict each other")

    signatures = [
        each for each in read_signatures(proof["signatures"][:_SIGNATURES_LIMIT]) if settings.allows(each.signer, round_)
    ]
    signers = {each.signer for each in signatures}
    minimum = settings.minimum_in(round_)
    if len(signers) < minimum:
        text = f"{len(signers)} of your signers have signed its price, not {minimum}"
        raise DataFault("too-few-signers", text, round_=round_)
    if proposer not in signers:
        raise DataFault("too-few-signers", "the proposer of its price is not one of your signers", round_=round_)
    return Statement(
        id=id_,
        value=value,
        round=round_,
        observed_ms=observed_ms,
        source=source,
        proposer=proposer,
        disputed=row.get("disputed") is True,
        provisional=settings.provisional and row.get("provisional") is True,
        signatures=tuple(sorted(signatures, key=lambda each: each.signer != proposer)),
        minimum=minimum,
    )


def possible_seconds(round_: int, time_ms: int) -> range:
    """The whole numbers of seconds that rounds can last if one has this number at this time."""
    longest = time_ms // (1000 * round_) if round_ > 0 else time_ms // 1000 + 1
    return range(time_ms // (1000 * (round_ + 1)) + 1, longest + 1)


def is_round_at(round_: int, time_ms: int, interval_ms: int | None) -> bool:
    """Whether a round has this number at this time; without an interval, whether any whole number of seconds fits."""
    if interval_ms is None:
        return len(possible_seconds(round_, time_ms)) > 0
    return time_ms // interval_ms == round_


def price_digest(settings: Settings, value: int, round_: int, observed_ms: int, source: str, proposer: str) -> str:
    """What is signed (EIP-712). `digest_of` returns the same, but takes ten times as long."""
    message = b"".join((
        _PRICE_TYPE,
        hash_of_text(settings.pair),
        value.to_bytes(32, "big"),
        round_.to_bytes(32, "big"),
        observed_ms.to_bytes(32, "big"),
        hash_of_text(source),
        bytes.fromhex(proposer[2:]).rjust(32, b"\0"),
    ))
    return message_digest(settings.network, message)


def message_digest(network: str, message: bytes) -> str:
    """The digest of typed data in the domain of a network, from its members as 32 bytes each, after the hash of its type."""
    return "0x" + keccak(_prefix(network) + keccak(message)).hex()


@lru_cache(64)
def hash_of_text(text: str) -> bytes:
    return bytes(keccak(text.encode()))


def _domain(network: str) -> dict[str, Any]:
    return {"name": "gossip-price", "version": "1", "salt": keccak(network.encode())}


@lru_cache(16)
def _prefix(network: str) -> bytes:
    return b"\x19\x01" + bytes(encode_typed_data(_domain(network), {"Empty": []}, {}).header)


def digest_of(network: str, types: dict[str, list[dict[str, str]]], message: dict[str, Any]) -> str:
    """The digest of typed data (EIP-712) in the domain of a network."""
    signable = encode_typed_data(_domain(network), types, message)
    return "0x" + keccak(b"\x19" + signable.version + signable.header + signable.body).hex()


def read_signatures(items: Any) -> list[Signature]:
    """Those of a list, without what is none."""
    found = []
    for item in items if isinstance(items, list) else []:
        signer, signature = (item.get(name) if isinstance(item, dict) else None for name in ("signer", "signature"))
        if isinstance(signer, str) and isinstance(signature, str):
            found.append(Signature(signer, signature))
    return found


def valid_among(digest: str, signatures: Iterable[Signature], limit: float = math.inf) -> dict[str, Signature]:
    """The first valid signature of each signer, until there are as many as `limit`. Invalid ones are ignored."""
    found: dict[str, Signature] = {}
    for each in signatures:
        if len(found) < limit and each.signer not in found and is_valid(digest, each):
            found[each.signer] = each
    return found


@lru_cache(4096)
def is_valid(digest: str, signature: Signature) -> bool:
    """Whether a signature over a digest is by its signer. Those with s in the upper half are not valid."""
    try:
        if re.fullmatch("0x[0-9a-f]{130}", signature.signature) is None:
            return False
        parts = bytes.fromhex(signature.signature[2:])
        if parts[64] not in (27, 28) or int.from_bytes(parts[32:64], "big") > _HALF_ORDER:
            return False
        signed = KeyAPI.Signature(parts[:64] + bytes([parts[64] - 27]))
        key = signed.recover_public_key_from_msg_hash(bytes.fromhex(digest[2:]))
        return key.to_address() == signature.signer
    except Exception:  # Libraries raise errors of several kinds for impossible numbers.
        return False
