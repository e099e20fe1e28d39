from __future__ import annotations

import re
import sys
import warnings
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from time import tzname
from typing import Any, Union

from ._pages import EPOCH
from ._types import PriceError

Moment = Union[datetime, date, str]
"""A time, or a date, which stands for the start of a day; also as text, such as 2026-11-20 or 2026-11-20T14:05:00Z.

Dates are in the option `time_zone`, by default UTC. Times without a time zone are in it, too, by default in local time.
"""


_TEXT = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)? ?(?:(Z|UTC|GMT)|([+-]\d\d)(?::?(\d\d))?)?",
    re.ASCII | re.IGNORECASE,
)


def _complete(text: str) -> str:
    """Times as Postgres and exchanges export them, such as 2026-11-20 14:05:00.5+00, in the format that Python 3.9 reads."""
    found = _TEXT.fullmatch(text)
    if found is None:
        return text.replace("Z", "+00:00")
    day, minute, second, fraction, utc, hours, minutes = found.groups()
    offset = "+00:00" if utc else f"{hours}:{minutes or '00'}" if hours else ""
    return f"{day}T{minute}:{second or '00'}.{(fraction or '')[:6]:0<6}{offset}"


def read_moment(moment: Any, zone: tzinfo | None, index: int | None = None) -> int:
    """Milliseconds since the Unix epoch. Raises PriceError, which names the `index` of a moment in a list."""
    found: Any = moment
    try:
        if getattr(found, "dtype", None) is not None and found.dtype.kind == "M":  # Of numpy, as in `frame.time.values`.
            found = found.astype("datetime64[us]").item()
        if isinstance(found, str):
            found = found.strip()
            is_day = len(found) == 10
            found = date.fromisoformat(found) if is_day else datetime.fromisoformat(_complete(found))
        if not isinstance(found, datetime):
            found = datetime.combine(found, time(), zone or timezone.utc)
        elif found.tzinfo is None:
            # Without a zone, those of pandas are in UTC.
            found = datetime.combine(found.date(), found.time(), zone)
            _warn_if_unclear(found)
        return int((found.astimezone(timezone.utc) - EPOCH) / timedelta(milliseconds=1))
    except (TypeError, ValueError) as error:
        expected = "a date, a time, or text such as 2026-11-20 or 2026-11-20T14:05:00Z"
        place = "" if index is None else f" at index {index}"
        raise PriceError("options", f"the time{place} is {moment!r}, it must be {expected}") from error


def is_empty(moment: object) -> bool:
    """Whether a list has no time at a place, as columns of pandas."""
    return str(moment).strip() in ("", "None", "NaT", "nan", "<NA>")


def _warn_if_unclear(local: datetime) -> None:
    """Warns of times whose zone is a guess, and of those that clocks skipped or showed twice, when summer time began or ended."""
    if local.tzinfo is None:
        zone = "/".join(dict.fromkeys(tzname))
        warn(f"times without a time zone are read as local time, {zone}. Name theirs, such as time_zone='UTC' for those of plain=True")
    first, second = (local.replace(fold=fold).astimezone(timezone.utc) for fold in (0, 1))
    if first == second or local.fold == 1:
        return
    shown = local.replace(tzinfo=None)
    if first > second:
        text = f"clocks never showed {shown}, which is read as {first.isoformat()}"
    else:
        text = f"clocks showed {shown} twice: it is read as {first.isoformat()}, not {second.isoformat()}"
    warn(f"{text}. Use times with a time zone or an offset")


def warn(text: str) -> None:
    """Warns at the line that uses this package."""
    frame, level = sys._getframe(), 1
    while frame.f_back is not None and frame.f_globals["__name__"].startswith(f"{__package__}."):
        frame, level = frame.f_back, level + 1
    warnings.warn(text, stacklevel=level)


def read_period(start: Moment, end: Moment | None, zone: tzinfo | None) -> tuple[int, int]:
    """The first millisecond of a period, and the one after it: by default now. Raises PriceError."""
    now_ms = int(datetime.now(timezone.utc).timestamp() * 1000)
    start_ms = read_moment(start, zone)
    if end is None:
        return start_ms, now_ms
    end_ms = read_moment(end, zone)
    if start_ms > now_ms:
        raise PriceError("no-price", f"the start {start} is in the future")
    if start_ms > end_ms:
        raise PriceError("options", f"the start {start} is after the end {end}")
    return start_ms, end_ms


def time_on_day(day: date, text: str, zone: tzinfo | None) -> int:
    """When clocks show a time on a day, as 15:00, in milliseconds since the Unix epoch.

    It is the later one if they show it twice, and the time that they would have shown without the change if they skip it.
    """
    if text == "24:00":
        return time_on_day(day + timedelta(days=1), "00:00", zone)
    local = datetime.combine(day, time.fromisoformat(text), zone or timezone.utc)
    moments = [local.replace(fold=fold).astimezone(timezone.utc) for fold in (0, 1)]
    return int((max(moments) - EPOCH) / timedelta(milliseconds=1))


def day_of(time_ms: int, zone: tzinfo | None) -> date:
    return (EPOCH + timedelta(milliseconds=time_ms)).astimezone(zone or timezone.utc).date()
