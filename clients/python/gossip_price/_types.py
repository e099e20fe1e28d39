"""The public result types and the public exception."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from decimal import Decimal
from typing import Any


@dataclass(frozen=True)
class NodeProblem:
    """The reason why one node didn't contribute to a result."""

    node: str
    """The node's URL."""
    code: str
    """One of the codes of :class:`PriceError`, other than `options`."""
    message: str


@dataclass(frozen=True)
class Signature:
    """A signer's signature of a price."""

    signer: str
    """The signer's address."""
    signature: str
    """The values r, s and v, as a hex string."""


@dataclass(frozen=True)
class Price:
    """A price that a quorum of the trusted signers has signed."""

    network: str
    pair: str
    price: Decimal
    """The exact price."""
    value: int
    """The price multiplied by 10^18."""
    time: datetime
    """When the price was observed, in UTC."""
    round: int
    """The number of the round: the Unix time divided by the round length, rounded down."""
    provisional: bool
    """True if some of the round's statements have not been stored in a database yet, so the price may still change."""
    id: str
    """The id of the signed statement, which is its EIP-712 digest."""
    source: str
    """The exchange or other source of the price."""
    proposer: str
    """The address of the signer that observed the price."""
    signatures: tuple[Signature, ...] = field(repr=False, compare=False)
    """The signatures of your trusted signers, sorted by address. If `day_record` proves the price, the signatures are
    fetched from the nodes on first access, and there may be fewer than a quorum."""
    problems: tuple[NodeProblem, ...]
    """The nodes that didn't contribute to this price, and why."""
    day_record: str | None = None
    """The id of the signed day record that proves this price, or None if the price's signatures prove it."""


@dataclass(frozen=True)
class DailyPrice:
    """A summary of one day's prices. The prices are None if no round of the day has a price."""

    day: date
    open: Decimal | None
    high: Decimal | None
    low: Decimal | None
    close: Decimal | None
    close_id: str | None
    """The id of the closing price's statement. Every node serves its proof at /v1/prices/ID."""
    mean: Decimal | None
    """The mean of the prices of all rounds, rounded to 18 decimals."""
    rounds: int
    """The number of rounds that have a price."""
    missing: int
    """The number of rounds so far that have no price."""
    signed: bool = False
    """True if signed records prove all of the day's prices, so that they can no longer change. The field of the same
    name in SQL and the HTTP API only says that the records exist, and needs `final` too."""


class PriceError(Exception):
    """Raised when there is no valid price. `problems` lists what went wrong with each node, and `code` is one of:

    - too-old: the newest price is older than `max_age`
    - too-few-signers: fewer than `minimum` of your signers signed the price
    - invalid: the data doesn't match its signatures, or belongs to another network
    - no-price: there is no price for this pair
    - unreachable: the node didn't respond, or responded with an HTTP error
    - options: an option is missing or invalid
    """

    def __init__(self, code: str, message: str, problems: Sequence[NodeProblem] = ()) -> None:
        super().__init__(message)
        self.code = code
        self.problems = tuple(problems)

    def __reduce__(self) -> tuple[Any, ...]:
        # Worker processes return exceptions by pickling them. An exception that can't be unpickled breaks their pool.
        return type(self), (self.code, str(self), self.problems), self.__dict__
