"""Verifies the signatures of the statements (signed prices) that were downloaded from the nodes."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ._errors import NodeError
from ._median import find_median_statement
from ._verify_statement import ListedStatement


@dataclass(eq=False)
class Download:
    """What one node has returned so far."""

    node: str
    statements: dict[str, ListedStatement] = field(default_factory=dict)
    """Statements by id."""
    rounds_without_quorum: set[int] = field(default_factory=set)
    """The rounds in which the node listed a statement that too few trusted signers have signed."""
    error: NodeError | None = None
    complete_from: float = math.inf
    """The node has returned all of its statements for this round and later rounds."""
    is_done: bool = False


# A statement, and the download that it is part of.
_Listing = tuple[Download, ListedStatement]


def verify_signatures(downloads: Sequence[Download], on_progress: Callable[[float], None]) -> None:
    """Verifies the signatures that can affect a price, and removes invalid statements from the downloads.

    If all nodes list the same statements for a round, only the median is verified. This is safe: if any node is honest,
    the other statements are valid too, and if none is, the nodes could just as well have omitted statements.
    """
    listings_by_round: defaultdict[int, list[_Listing]] = defaultdict(list)
    for download in downloads:
        for statement in download.statements.values():
            listings_by_round[statement.round].append((download, statement))

    # Each node's newest round is verified in full, because any one statement can prove that the node has reached that
    # round. This set contains the nodes for which that is done.
    newest_round_verified: set[Download] = set()

    for rounds_done, round_ in enumerate(sorted(listings_by_round, reverse=True), 1):
        listings = listings_by_round[round_]
        with_statements = {download for download, _ in listings}
        # A node that has covered this round takes part in the comparison even if it lists nothing for the round.
        participants = [
            download for download in downloads if download.complete_from <= round_ or download in with_statements
        ]

        is_median_enough = newest_round_verified.issuperset(participants) and _is_unanimous(participants, listings)
        is_verified = is_median_enough and _verify_median(listings)
        if not is_verified:
            for download, statement in listings:
                if _verify_or_remove(download, statement):
                    newest_round_verified.add(download)
        on_progress(rounds_done / len(listings_by_round))


def _is_unanimous(participants: Sequence[Download], listings: Sequence[_Listing]) -> bool:
    """Checks whether all of the nodes list the same statements with the same flags."""
    distinct_lists = set()
    for participant in participants:
        statements = [statement for download, statement in listings if download is participant]
        distinct_lists.add(
            frozenset((statement.id, statement.disputed, statement.provisional) for statement in statements)
        )
    return len(distinct_lists) == 1


def _verify_median(listings: Sequence[_Listing]) -> bool:
    """Returns True if the round has a median with valid signatures."""
    median = find_median_statement([statement for _, statement in listings])
    for download, statement in listings:
        if statement is median:
            return _verify_or_remove(download, statement)
    return False


def _verify_or_remove(download: Download, statement: ListedStatement) -> bool:
    """Returns True if the statement's signatures are valid. Otherwise removes the statement and records the error."""
    error = statement.validate_signatures()
    if error is None:
        return True

    download.statements.pop(statement.id, None)
    download.error = error
    download.complete_from = max(download.complete_from, statement.round + 1)
    return False
