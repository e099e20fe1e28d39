"""Selects the statement (a signed price) that provides the price of a round."""

from collections import defaultdict
from collections.abc import Sequence

from ._verify_statement import ListedStatement


def select_undisputed[Statement: ListedStatement](statements: Sequence[Statement]) -> list[Statement]:
    """Returns the undisputed statements of one round, without duplicates.

    A statement is disputed if another statement for the same slot (round and proposer) also has a quorum.
    """
    ids_by_slot: defaultdict[tuple[int, str], set[str]] = defaultdict(set)
    for statement in statements:
        ids_by_slot[statement.slot].add(statement.id)

    # A node's `disputed` flag is not trusted, so it only removes that node's copy of the statement. To exclude the
    # copies from other nodes too, a node has to present the second statement.
    undisputed = [
        statement for statement in statements if not statement.disputed and len(ids_by_slot[statement.slot]) == 1
    ]
    # A statement is no longer provisional once any node has written it to its database. Written copies go last, so that
    # they overwrite provisional copies in the dictionary.
    undisputed.sort(key=lambda statement: not statement.provisional)
    return list({statement.id: statement for statement in undisputed}.values())


def find_median_statement[Statement: ListedStatement](statements: Sequence[Statement]) -> Statement | None:
    """Returns the median of one round's undisputed statements, or the lower of the middle two.

    If the statements come from several sources, only the source with the most statements is considered.
    """
    by_source: defaultdict[str, list[Statement]] = defaultdict(list)
    for statement in select_undisputed(statements):
        by_source[statement.source].append(statement)
    if not by_source:
        return None

    main_source = min(by_source, key=lambda source: (-len(by_source[source]), source))
    ordered = sorted(by_source[main_source], key=lambda statement: (statement.value, statement.id))
    return ordered[(len(ordered) - 1) // 2]
