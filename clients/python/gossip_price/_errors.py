"""Failures of single nodes, and how they are combined into the PriceError that the caller sees."""

from collections.abc import Sequence
from datetime import UTC, datetime

from ._types import NodeProblem, PriceError

FUTURE_PRICE_MESSAGE = "the price's timestamp is in the future: check this device's clock"
TIMEOUT_MESSAGE = "the request timed out"

# What parsing raises for JSON with the wrong shape or values. Don't catch `Exception` instead, except in a thread of our
# own: an application's signal handler can raise anywhere, for example to enforce a time limit.
MALFORMED_DATA_ERRORS = (ArithmeticError, AttributeError, LookupError, TypeError, ValueError)

# The most informative code comes first: a node with a stale price tells the user more than one that doesn't respond.
_CODES_BY_PRIORITY = ("too-old", "too-few-signers", "invalid", "no-price", "unreachable")


class NodeError(Exception):
    """Raised when a request to one node fails, or when its response can't be used."""

    def __init__(self, code: str, message: str, *, status: int | None = None) -> None:
        super().__init__(message)
        self.code = code
        # The HTTP status, if the node responded with an error.
        self.status = status

    def to_problem(self, node: str) -> NodeProblem:
        return NodeProblem(node, self.code, str(self))


class TooFewSignersError(NodeError):
    """Raised for a statement that too few trusted signers have signed. The node's other statements remain usable."""

    def __init__(self, message: str, round_: int, observed_ms: int) -> None:
        super().__init__("too-few-signers", message)
        self.round = round_
        self.observed_ms = observed_ms


class RoundLengthError(PriceError):
    """Raised if an archive's index has another round length than the signers used. Another archive may be usable."""


def create_round_length_problem(node: str, index_interval_ms: int) -> NodeProblem:
    message = f"the index of signed days has the wrong round length, {index_interval_ms / 1000:g} s: try another node"
    return NodeProblem(node, "invalid", message)


def to_price_error(problems: Sequence[NodeProblem]) -> PriceError:
    """Creates the error for a call in which no node returned a usable price."""
    future_count = sum(problem.message == FUTURE_PRICE_MESSAGE for problem in problems)
    is_local_clock_behind = future_count > 1 and 2 * future_count > len(problems)
    if is_local_clock_behind:
        now = datetime.now(UTC).isoformat(timespec="seconds")
        message = (
            f"this device's clock is behind: it shows {now}, but {future_count} nodes have later prices. Set the clock"
        )
        return PriceError("invalid", message, problems)

    message = format_problems(problems) or "the newest rounds have no undisputed price"
    return PriceError(select_problem_code(problems), message, problems)


def select_problem_code(problems: Sequence[NodeProblem]) -> str:
    """Returns the most informative of the problems' codes."""
    codes = {problem.code for problem in problems}
    for code in _CODES_BY_PRIORITY:
        if code in codes:
            return code
    return "no-price"


def format_problems(problems: Sequence[NodeProblem]) -> str:
    return "; ".join(f"{problem.node}: {problem.message}" for problem in problems)
