// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {ChainlinkAdapter} from "gossip-price/contracts/ChainlinkAdapter.sol";

/// Passes on an adapter's price, but reverts if it is older than the adapter's maximum age. Use it as the feed of a contract
/// that ignores `updatedAt`. In a lending market, reverting blocks liquidations as well as new loans.
contract FreshPrices {
    error TooOld(uint256 updatedAt);

    ChainlinkAdapter public immutable adapter;
    uint8 public immutable decimals;
    uint256 public immutable maxAge; // In seconds.

    constructor(ChainlinkAdapter adapter_) {
        adapter = adapter_;
        decimals = adapter_.decimals();
        maxAge = adapter_.maxAge();
    }

    function latestRoundData()
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        (id, answer, startedAt, updatedAt, answeredInRound) = adapter.latestRoundData();
        if (updatedAt + maxAge < block.timestamp) revert TooOld(updatedAt);
    }
}
