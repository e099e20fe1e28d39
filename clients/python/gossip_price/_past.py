from __future__ import annotations

import math
import time
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import date, timedelta
from typing import TYPE_CHECKING, Any, overload

from ._history import Rounds, open_rounds, read_rounds
from ._moments import Moment, day_of, is_empty, read_moment, read_period, time_on_day, warn
from ._nodes import ask_nodes
from ._pages import StatementRange, time_of
from ._rounds import decimal_of, prices_of_rounds
from ._settings import Options, ignore, read_settings
from ._signed_days import PARALLEL
from ._trust import with_trust
from ._types import DailyPrice, Price, PriceError, list_problems

if TYPE_CHECKING:
    from typing_extensions import Unpack

_HOUR_MS = 3_600_000
_DAY_MS = 86_400_000
_NAMED_GAPS = 10
"""In the message of an error: a table can have thousands."""


def prices(
    pair: str, start: Moment, end: Moment | None = None, *, plain: bool = False, **options: Unpack[Options]
) -> Any:
    """The price of each round that was observed from `start` until before `end`, by default now; oldest first.

    Rounds that have no price are left out: the numbers in `round` then have a gap. The result is empty for a pair without
    prices, and for a period that has not begun.

    :param plain: whether the DataFrame has floating-point numbers, and times without a time zone (in `time_zone`), as
        spreadsheets and statistics need them
    :param options: see :class:`Options`
    :returns: a pandas DataFrame with the time as index if pandas is installed, otherwise a list of :class:`Price`
    :raises PriceError: unless a node has delivered the whole period. The message names what is missing
    """
    settings = with_trust(read_settings(pair, options))
    zone = settings.time_zone
    if end is not None and read_moment(end, zone) < read_moment(start, zone) <= time.time() * 1000:
        # Programs written for release 0.2 expect an empty result here, not an error.
        warn(f"the start {start} is after the end {end}: there are no prices between them")
        end = start
    found: list[Price] = []
    try:
        start_ms, end_ms = read_period(start, end, zone)
        history = open_rounds(settings, start_ms, end_ms)
        history.require_until(start_ms, end_ms)
        history.report_start(start_ms)
    except PriceError as error:
        # Programs written for release 0.2 poll for new prices, and expect an empty result when there are none.
        if error.code != "no-price" or any(problem.code != "no-price" for problem in error.problems):
            raise
    else:
        first, last = start_ms // history.interval_ms, (end_ms - 1) // history.interval_ms
        start_time, end_time = time_of(start_ms), time_of(end_ms)
        found = read_rounds(history, first, last, settings.on_progress)
        found = [price for price in found if start_time <= price.time < end_time]
    columns = ["time", "price", "round", "id", "source", "proposer"]
    frame = _frame(found, columns, ["price"] if plain else [])
    if frame is None:
        return found
    if plain and found:
        frame["time"] = frame["time"].dt.tz_convert(zone or "UTC").dt.tz_localize(None)
    return frame.set_index("time")


@overload
def price_at(pair: str, moment: Moment, **options: Unpack[Options]) -> Price: ...  # type: ignore[overload-overlap]
@overload
def price_at(pair: str, moment: Iterable[Moment | None], **options: Unpack[Options]) -> list[Price]: ...
@overload
def price_at(pair: str, moment: Moment | Iterable[Moment | None], *, plain: bool, **options: Unpack[Options]) -> Any: ...
def price_at(
    pair: str, moment: Moment | Iterable[Moment | None], *, plain: bool = False, **options: Unpack[Options]
) -> Any:
    """The price at a moment: the last one that was observed before or at it. For a list, the price at each moment.

    :param plain: whether the results are floating-point numbers, as for a column of a DataFrame
    :param options: see :class:`Options`. A price that is older than `max_age`, by default two rounds, does not count
    :raises PriceError: when there is none. The message names the gap
    """
    settings = with_trust(read_settings(pair, options))
    is_list = isinstance(moment, Iterable) and not isinstance(moment, str)
    moments: Any = moment if is_list else [moment]
    rows = [
        PriceError("no-price", f"there is no time at index {index}")
        if is_list and is_empty(each)
        else read_moment(each, settings.time_zone, index if is_list else None)
        for index, each in enumerate(moments)
    ]
    times = [each for each in rows if isinstance(each, int)]
    history = open_rounds(settings, min(times, default=0) - _HOUR_MS, max(times, default=0) + 1)
    max_age = options.get("max_age")
    max_age_ms = 2 * history.interval_ms if max_age is None else int(1000 * max_age)
    signed_days = history.signed_days
    # Each day is read once, however many of the moments are in it.
    days = sorted({day for each in times for day in signed_days.days_of(history.rounds_before(each, max_age_ms))})
    signed_days.read(days, lambda: settings.on_progress(sum(day in signed_days.prices for day in days) / len(days) / 2))
    on_missing = options.get("on_missing") if is_list else None
    found: list[Price | None] = []
    gaps: list[PriceError] = []
    with ThreadPoolExecutor(PARALLEL) as pool:
        for price in pool.map(lambda row: _price_before(history, row, max_age_ms) if isinstance(row, int) else row, rows):
            if not isinstance(price, PriceError):
                found.append(price)
            elif on_missing is None:
                gaps.append(price)
            else:
                on_missing(price, len(found))
                found.append(None)
            settings.on_progress((1 + (len(found) + len(gaps)) / len(rows)) / 2)
    if gaps:
        more = f"; and {len(gaps) - _NAMED_GAPS} more: on_missing is told of each" if len(gaps) > _NAMED_GAPS else ""
        raise PriceError(gaps[0].code, "; ".join(str(gap) for gap in gaps[:_NAMED_GAPS]) + more, gaps[0].problems)
    result = [math.nan if price is None else float(price.price) for price in found] if plain else found
    return result if is_list else result[0]


def daily_prices(
    pair: str, start: Moment, end: Moment | None = None, *, plain: bool = False, **options: Unpack[Options]
) -> Any:
    """The prices of each day from that of `start` until before `end`, by default now.

    A price belongs to the day in which its round begins, in `time_zone`.

    :param plain: whether the DataFrame has floating-point numbers
    :param options: see :class:`Options`
    :returns: a pandas DataFrame with the day as index if pandas is installed, otherwise a list of :class:`DailyPrice`
    :raises PriceError: as :func:`prices`
    """
    settings = with_trust(read_settings(pair, options))
    zone = settings.time_zone
    start_ms, end_ms = read_period(start, end, zone)
    end_ms = min(end_ms, int(time.time() * 1000))
    history = open_rounds(settings, start_ms, end_ms)
    known = history.require_until(read_moment(day_of(start_ms, zone), zone), end_ms)
    history.report_start(start_ms)
    days: list[tuple[date, range]] = []
    """Each with its rounds until now."""
    day = day_of(start_ms, zone)
    while read_moment(day, zone) < end_ms:
        following = day + timedelta(days=1)
        bounds = [read_moment(each, zone) for each in (day, following)]
        if settings.hours is not None:
            bounds = [time_on_day(day, text, zone) for text in settings.hours]
        first, next_ = (-(-each // history.interval_ms) for each in bounds)
        days.append((day, range(first, min(next_, known + 1))))
        day = following
    found = read_rounds(history, days[0][1].start, days[-1][1].stop - 1, settings.on_progress) if days else []
    numbers_of = [price.round for price in found]
    result = []
    for day, rounds in days:
        of_day = found[bisect_left(numbers_of, rounds.start) : bisect_left(numbers_of, rounds.stop)]
        is_signed = len(rounds) > 0 and not history.signed_days.gaps_in(rounds)
        result.append(_summary(day, of_day, len(rounds), is_signed))
    numbers = ["open", "high", "low", "close", "mean"]
    frame = _frame(result, ["day", *numbers, "rounds", "missing", "close_id", "signed"], numbers if plain else [])
    if frame is None:
        return result
    frame["day"] = frame["day"].astype("datetime64[ns]")
    return frame.set_index("day")


def _summary(day: date, found: Sequence[Price], rounds: int, is_signed: bool) -> DailyPrice:
    if not found:
        return DailyPrice(day, None, None, None, None, None, None, 0, rounds, is_signed)
    values = [each.value for each in found]
    return DailyPrice(
        day=day,
        open=found[0].price,
        high=decimal_of(max(values)),
        low=decimal_of(min(values)),
        close=found[-1].price,
        close_id=found[-1].id,
        mean=decimal_of((2 * sum(values) + len(values)) // (2 * len(values))),
        rounds=len(values),
        missing=rounds - len(values),
        signed=is_signed,
    )


def _frame(rows: Sequence[object], columns: Sequence[str], floats: Sequence[str]) -> Any:
    """None if pandas is not installed."""
    try:
        import pandas
    except ImportError:
        if floats:
            raise
        return None
    frame = pandas.DataFrame([[getattr(row, name) for name in columns] for row in rows], columns=columns)
    return frame.astype({name: float for name in floats})


def _price_before(history: Rounds, time_ms: int, max_age_ms: int) -> Price | PriceError:
    """The last price before or at a moment, or the error that there is none."""
    moment, pair = time_of(time_ms), history.settings.pair
    if time_ms > time.time() * 1000:
        return PriceError("no-price", f"{moment.isoformat()} is in the future")
    outside = history.outside_archive(time_ms)
    if outside is not None:
        return outside
    rounds = history.rounds_before(time_ms, max_age_ms)
    signed_days = history.signed_days
    price = next((each for each in reversed(signed_days.prices_of(rounds)) if each.time <= moment), None)
    # Otherwise earlier rounds make no difference, which can be older than an archive.
    if price is None or signed_days.gaps_in(range(price.round, rounds.stop)):
        found = read_rounds(history, rounds.start, rounds.stop - 1, ignore)
        price = next((each for each in reversed(found) if each.time <= moment), None)
    if price is not None and price.time >= time_of(max(0, time_ms - max_age_ms)):
        return price
    older = prices_of_rounds(ask_nodes(history.settings, StatementRange(end_ms=time_ms + 1)), history.settings)
    day_before = history.rounds_before(time_ms, _DAY_MS)
    if history.archive is not None:
        signed_days.read(signed_days.days_of(day_before), lambda: None)
    known = signed_days.prices_of(day_before) + older.prices
    before = max((each.time for each in known if each.time <= moment), default=None)
    if before is None:
        reason = f": {list_problems(older.problems)}" if older.problems else ""
        return PriceError("no-price", f"there is no price of {pair} before {moment.isoformat()}{reason}", older.problems)
    gap = f"between {before.isoformat()} and {moment.isoformat()}"
    return PriceError("too-old", f"there is no price of {pair} {gap}", older.problems)
