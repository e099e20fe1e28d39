from __future__ import annotations

import math
from dataclasses import replace
from typing import Any

from ._ask_all import ask_all
from ._request import request_json
from ._settings import Settings
from ._types import NodeProblem, error_of
from ._verify import DataFault
from ._versions import ADVICE, Contradiction, ids_in, pinned_versions


def with_trust(settings: Settings) -> Settings:
    """Adds whom to trust now, if a version of the network is pinned.

    All nodes are asked, so that no single one can conceal a newer version. What these settings have trusted before decides
    between versions that contradict each other. Raises PriceError when nothing does, or when no node has versions that
    lead to the pinned one.
    """
    if settings.pin is None:
        return settings

    def ask(node: str) -> Any:
        return request_json(f"{node}v1/network/versions", settings.timeout)

    answers = ask_all(settings, ask, lambda answer: isinstance(answer, list))
    versions_of = {node: answer for node, answer in answers.items() if isinstance(answer, list)}
    items = [item for versions in versions_of.values() for item in versions]
    try:
        signed = pinned_versions(items, settings.pin, settings.versions)
    except Contradiction as contradiction:
        raise error_of(_dissent(versions_of, contradiction)) from None
    if not signed:
        raise error_of([_problem(node, answers.get(node)) for node in settings.nodes])
    versions = [each["version"] for each in signed]
    signers: dict[str, list[tuple[int, float]]] = {}
    # The newest version says who may sign in any round.
    for member in versions[-1]["members"]:
        signers.setdefault(member["signer"], []).append((member["fromRound"], member["toRound"] or math.inf))
    quorums = tuple((version["firstRound"], version["minimum"]) for version in versions)
    network, interval_ms = versions[0]["network"], versions[0]["interval"]
    return replace(
        settings,
        network=network,
        signers=signers,
        quorums=quorums,
        interval_ms=interval_ms,
        versions=tuple(signed),
    )


def _problem(node: str, answer: Any) -> NodeProblem:
    if isinstance(answer, DataFault):
        return NodeProblem(node, answer.code, str(answer))
    if not isinstance(answer, list):
        return NodeProblem(node, "invalid", "it returned no list of versions: is it a gossip-price node?")
    return NodeProblem(node, "invalid", "it has no versions of the network that lead to the pinned one")


def _dissent(versions_of: dict[str, list[Any]], contradiction: Contradiction) -> list[NodeProblem]:
    """Which node has which of the two versions."""
    problems = []
    for node, versions in versions_of.items():
        own = [id_ for id_ in contradiction.rivals if id_ in ids_in(versions)]
        if len(own) > 1:
            problems.append(NodeProblem(node, "invalid", str(contradiction)))
        elif own:
            signed = f"it has version {own[0]} of the network, signed by {contradiction.rivals[own[0]]}"
            problems.append(NodeProblem(node, "invalid", f"{signed}, and other nodes contradict it: {ADVICE}"))
    return problems
