// SPDX-License-Identifier: MIT
pragma solidity ^0.8.0;

interface AggregatorV3Interface {
    function latestRoundData() external view returns (uint80, int256, uint256, uint256, uint80);
}

/// Lends dollars for ether, as contracts do that were written for Chainlink's feed of ETH in USD.
contract Lending {
    AggregatorV3Interface public immutable feed;

    constructor(AggregatorV3Interface feed_) {
        feed = feed_;
    }

    /// @param collateral in wei
    /// @return dollars with 6 decimals, as USDC has them: 75 % of the value
    function largestLoan(uint256 collateral) external view returns (uint256 dollars) {
        (, int256 price,, uint256 updatedAt,) = feed.latestRoundData();
        require(price > 0 && block.timestamp - updatedAt <= 1 hours, "no recent price");
        // The price has 8 decimals.
        return collateral * uint256(price) / 1e20 * 75 / 100;
    }
}
