"""Selects the statement that provides the price of a round."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ._verify_statement import ListedStatement


def select_undisputed(statements: Sequence[ListedStatement]) -> list[ListedStatement]:
    """Returns the undisputed statements of one round, without duplicates."""
    ids_by_slot: defaultdict[tuple[int, str], set[str]] = defaultdict(set)
    for statement in statements:
        ids_by_slot[statement.slot].add(statement.id)

    # The `disputed` flag only removes the copy of the node that set it. To exclude a statement that other nodes list, a
    # node has to present a second statement for the same slot.
    undisputed = [
        statement for statement in statements if not statement.disputed and len(ids_by_slot[statement.slot]) == 1
    ]
    # A statement is no longer provisional once any node has written it. Written copies go last, so they win below.
    undisputed.sort(key=lambda statement: not statement.provisional)
    return list({statement.id: statement for statement in undisputed}.values())


def find_median_statement(statements: Sequence[ListedStatement]) -> ListedStatement | None:
    """Returns the median of one round's undisputed statements, or the lower of the middle two.

    If the statements come from several sources, only the source with the most statements is considered.
    """
    by_source: defaultdict[str, list[ListedStatement]] = defaultdict(list)
    for statement in select_undisputed(statements):
        by_source[statement.source].append(statement)
    if not by_source:
        return None

    main_source = min(by_source, key=lambda source: (-len(by_source[source]), source))
    ordered = sorted(by_source[main_source], key=lambda statement: (statement.value, statement.id))
    return ordered[(len(ordered) - 1) // 2]
