"""mypy runs this test: unverified data must not be able to reach a result.

In strict mode, mypy reports every `type: ignore` comment on a line that it accepts.
"""

from gossip_price import Price
from gossip_price._day_records import DayRecord, DayRules, verify_day, verify_record_in_history
from gossip_price._proven_days import ProvenDays
from gossip_price._query_nodes import NodeResult
from gossip_price._verify_results import Download
from gossip_price._verify_statement import ListedStatement


def use_unverified_statement(statement: ListedStatement) -> None:
    Download("node").verified.append(statement)  # type: ignore[arg-type]
    NodeResult("node", [statement], None, 0)  # type: ignore[list-item]


def use_unverified_day(record: DayRecord, prices: list[Price], rules: DayRules, days: ProvenDays) -> None:
    verify_record_in_history(record, [], record)  # type: ignore[arg-type]
    verify_day(record, {}, rules, [])  # type: ignore[arg-type]
    days.prices_by_day[record.day] = prices  # type: ignore[assignment]
