"""Parses the dates and times that users pass. Timestamps are milliseconds since the Unix epoch."""

import re
import sys
import time as system_time
import warnings
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from typing import Any

from ._types import PriceError

type Moment = datetime | date | str
"""A time, or a date that stands for the start of that day. Strings such as 2026-11-20 and 2026-11-20T14:05:00Z work too.

Dates are interpreted in the option `time_zone`, or in UTC if it isn't set. Times without a time zone are also interpreted
in `time_zone`, but in local time if it isn't set.
"""

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
HOUR_MS = 3_600_000
DAY_MS = 86_400_000

_TIME_PATTERN = re.compile(
    r"(?P<local_time>\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?)"
    r" ?(?:(?P<utc>Z|UTC|GMT)|(?P<offset>[+-]\d\d(?::?\d\d)?))?",
    re.ASCII | re.IGNORECASE,
)


def get_now_ms() -> int:
    return int(system_time.time() * 1000)


def to_datetime(time_ms: int) -> datetime:
    return EPOCH + timedelta(milliseconds=time_ms)


def to_date(time_ms: int, zone: tzinfo | None) -> date:
    return to_datetime(time_ms).astimezone(zone or UTC).date()


def divide_rounding_up(dividend: int, divisor: int) -> int:
    return -(-dividend // divisor)


def parse_time(value: Any, zone: tzinfo | None, index: int | None = None) -> int:
    """Converts a `Moment` to a timestamp.

    :param index: the position of the value in the user's list, for the error message
    :raises PriceError: if the value is not a date or a time
    """
    try:
        return _to_timestamp(_parse_datetime(value, zone).astimezone(UTC))
    except (TypeError, ValueError) as error:
        position = "" if index is None else f" at index {index}"
        expected = "a date, a datetime, or a string such as 2026-11-20 or 2026-11-20T14:05:00Z"
        raise PriceError("options", f"invalid time{position}: expected {expected}, got {value!r}") from error


def parse_period(start: Moment, end: Moment | None, zone: tzinfo | None) -> tuple[int, int]:
    """Returns the timestamps of a period's start (inclusive) and end (exclusive). The end defaults to now.

    :raises PriceError: if a time is invalid, or if there is an end and the start is in the future or after it
    """
    now_ms = int(datetime.now(UTC).timestamp() * 1000)
    start_ms = parse_time(start, zone)
    if end is None:
        return start_ms, now_ms

    end_ms = parse_time(end, zone)
    if start_ms > now_ms:
        raise PriceError("no-price", f"the start {start} is in the future")
    if start_ms > end_ms:
        raise PriceError("options", f"the start {start} is after the end {end}")
    return start_ms, end_ms


def is_empty_cell(value: object) -> bool:
    """Detects the placeholders for a missing value in lists and pandas columns."""
    return str(value).strip() in ("", "None", "NaT", "nan", "<NA>")


def resolve_time_of_day(day: date, time_of_day: str, zone: tzinfo | None) -> int:
    """Returns the timestamp at which clocks show a time such as 15:00 on the given day.

    If a daylight saving change repeats that time, the later occurrence is used. If a change skips that time, the UTC
    offset from before the change is used.
    """
    if time_of_day == "24:00":
        return resolve_time_of_day(day + timedelta(days=1), "00:00", zone)
    local_time = datetime.combine(day, time.fromisoformat(time_of_day), zone or UTC)
    return _to_timestamp(max(_get_both_interpretations(local_time)))


def warn_at_caller(message: str) -> None:
    """Issues a warning that points at the line of the user's code that called this package."""
    frame = sys._getframe()
    stack_level = 1
    while frame.f_back is not None and frame.f_globals["__name__"].startswith(f"{__package__}."):
        frame = frame.f_back
        stack_level += 1
    warnings.warn(message, stacklevel=stack_level)


def _to_timestamp(utc_time: datetime) -> int:
    return int((utc_time - EPOCH) / timedelta(milliseconds=1))


def _parse_datetime(value: Any, zone: tzinfo | None) -> datetime:
    # Values from `frame.time.values`, for example, are NumPy datetimes. NumPy's code for that kind is "M".
    is_numpy_datetime = getattr(value, "dtype", None) is not None and value.dtype.kind == "M"
    if is_numpy_datetime:
        value = value.astype("datetime64[us]").item()

    if isinstance(value, str):
        text = value.strip()
        is_date = len(text) == len("2026-11-20")
        value = date.fromisoformat(text) if is_date else datetime.fromisoformat(_normalize_iso_time(text))

    if not isinstance(value, datetime):
        return datetime.combine(value, time(), zone or UTC)
    if value.tzinfo is not None:
        return value

    # Build a plain datetime, because a pandas Timestamp without a zone would be treated as UTC.
    local_time = datetime.combine(value.date(), value.time(), zone)
    _warn_if_ambiguous(local_time)
    return local_time


def _normalize_iso_time(text: str) -> str:
    """Rewrites the zone of an exported time, such as 2026-11-20 14:05:00 UTC, so that `fromisoformat` accepts it."""
    match = _TIME_PATTERN.fullmatch(text)
    if match is None:
        # Otherwise, `fromisoformat` would accept Z as the separator between the date and the time.
        return text.replace("Z", "+00:00")

    offset = "+00:00" if match["utc"] else match["offset"] or ""
    return match["local_time"] + offset


def _warn_if_ambiguous(local_time: datetime) -> None:
    """Warns if the time zone had to be guessed, or if a daylight saving change skipped or repeated the time."""
    if local_time.tzinfo is None:
        zone_name = "/".join(dict.fromkeys(system_time.tzname))
        warn_at_caller(
            f"times without a time zone are interpreted as local time ({zone_name}). "
            "Specify their zone, for example time_zone='UTC' for times that were returned with plain=True"
        )

    chosen, alternative = _get_both_interpretations(local_time)
    # With fold=1, the user has already specified which of the two interpretations is meant.
    if chosen == alternative or local_time.fold == 1:
        return

    wall_time = local_time.replace(tzinfo=None)
    if chosen > alternative:
        problem = f"a clock change skipped {wall_time}: it is interpreted as {chosen.isoformat()}"
    else:
        problem = (
            f"a clock change repeated {wall_time}: it is interpreted as {chosen.isoformat()}, "
            f"not {alternative.isoformat()}"
        )
    warn_at_caller(f"{problem}. Use times with a time zone or an offset")


def _get_both_interpretations(local_time: datetime) -> tuple[datetime, datetime]:
    """Converts a local time to UTC with the offsets from before and after a clock change. Usually both are equal."""
    return local_time.replace(fold=0).astimezone(UTC), local_time.replace(fold=1).astimezone(UTC)
