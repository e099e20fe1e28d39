"""Reads prices from a gossip-price network, and verifies their signatures locally."""

from ._latest_price import latest_price
from ._past_prices import daily_prices, price_at, prices
from ._settings import Options
from ._types import DailyPrice, NodeProblem, Price, PriceError, Signature
from ._watch_prices import watch_prices

__all__ = [
    "DailyPrice",
    "NodeProblem",
    "Options",
    "Price",
    "PriceError",
    "Signature",
    "daily_prices",
    "latest_price",
    "price_at",
    "prices",
    "watch_prices",
]
