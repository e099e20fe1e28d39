// SPDX-License-Identifier: MIT
pragma solidity ^0.8.0;

import {AggregatorV3Interface} from "./AggregatorV3Interface.sol";

/// @title Converts a feed's prices to the number of decimals that its consumers expect
/// @notice Chainlink's USD feeds have 8 decimals, and some consumers rely on that. The adapter has no owner and no storage.
contract ChainlinkAdapter is AggregatorV3Interface {
    error InvalidDecimals();
    error TooOld(uint256 updatedAt);
    /// The price would be rounded down to zero with this adapter's number of decimals.
    error TooSmall();

    AggregatorV3Interface public immutable feed;
    uint8 public immutable decimals;
    /// The maximum age of a price, in seconds. It applies only to the functions that don't return a timestamp.
    uint256 public immutable maxAge;

    int256 private immutable factor;
    int256 private immutable divisor;

    /// @param decimals_ The number of decimals in the prices that this adapter returns, at most 36.
    constructor(AggregatorV3Interface feed_, uint8 decimals_, uint32 maxAgeSeconds) {
        uint8 feedDecimals = feed_.decimals();
        if (decimals_ > 36 || feedDecimals > 36) revert InvalidDecimals();
        (feed, decimals, maxAge) = (feed_, decimals_, maxAgeSeconds);
        factor = decimals_ > feedDecimals ? int256(10 ** uint256(decimals_ - feedDecimals)) : int256(1);
        divisor = decimals_ < feedDecimals ? int256(10 ** uint256(feedDecimals - decimals_)) : int256(1);
    }

    function description() external view returns (string memory) {
        return feed.description();
    }

    function version() external view returns (uint256) {
        return feed.version();
    }

    function latestRoundData()
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        (id, answer, startedAt, updatedAt, answeredInRound) = feed.latestRoundData();
        answer = _scale(answer);
    }

    function getRoundData(uint80 roundId)
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        (id, answer, startedAt, updatedAt, answeredInRound) = feed.getRoundData(roundId);
        answer = _scale(answer);
    }

    /// @notice Reverts if the price is older than `maxAge`, because the caller gets no timestamp to check.
    function latestAnswer() external view returns (int256 answer) {
        (, answer) = _freshRound();
        answer = _scale(answer);
    }

    /// @notice Reverts if the price is older than `maxAge`, as {latestAnswer} does.
    function latestRound() external view returns (uint256 id) {
        (id,) = _freshRound();
    }

    function latestTimestamp() external view returns (uint256 updatedAt) {
        (,,, updatedAt,) = feed.latestRoundData();
    }

    function _freshRound() private view returns (uint80 id, int256 answer) {
        uint256 updatedAt;
        (id, answer,, updatedAt,) = feed.latestRoundData();
        if (updatedAt + maxAge < block.timestamp) revert TooOld(updatedAt);
    }

    /// Truncates any extra decimals. It reverts if nothing is left, because consumers would mistake 0 for the price.
    function _scale(int256 answer) private view returns (int256 scaled) {
        scaled = answer * factor / divisor;
        if (scaled == 0) revert TooSmall();
    }
}
