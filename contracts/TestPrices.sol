// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {GossipPrice} from "./GossipPrice.sol";
import {GossipPriceFeed} from "./GossipPriceFeed.sol";

/// The Foundry cheat codes that {TestPrices} uses. They are declared here to avoid a dependency on forge-std.
interface TestPricesVm {
    function addr(uint256 key) external pure returns (address);
    function sign(uint256 key, bytes32 digest) external pure returns (uint8 v, bytes32 r, bytes32 s);
    function getBlockTimestamp() external view returns (uint256);
    function warp(uint256 timestamp) external;
}

/// @title Signs arbitrary prices in Foundry tests
/// @notice The library simulates a network with the default settings and four signers, whose private keys are 1 to 4. Those keys
/// are public, so never use these signers in a contract on a real chain.
library TestPrices {
    string internal constant NETWORK = "gossip-price";
    string internal constant SOURCE = "coinbase";
    /// The length of a round, in seconds.
    uint32 internal constant INTERVAL = 600;
    uint8 internal constant MINIMUM = 3;

    TestPricesVm private constant VM = TestPricesVm(0x7109709ECfa91a80626fF3989D68f67F5b1DD12D);

    /// @notice Deploys a real feed that has no price yet. The caller becomes its owner.
    /// @param pair The pair, for example "ETH-USD".
    function deployFeed(string memory pair) internal returns (GossipPriceFeed) {
        return new GossipPriceFeed(NETWORK, pair, SOURCE, INTERVAL, 1 hours, signers(), MINIMUM);
    }

    /// @notice Submits a price with the current time to a feed. A feed accepts only one price per round, so if it already has a
    /// price from the current round, the block time is first advanced to the next round.
    /// @param feed A feed that trusts the test {signers}.
    /// @param price The price in the quote currency with 18 decimals, for example 3000e18.
    function setPrice(GossipPriceFeed feed, uint256 price) internal {
        uint256 latestRound;
        try feed.latestRoundData() returns (uint80 round, int256, uint256, uint256, uint80) {
            latestRound = round;
        } catch {
            // The feed has no price yet.
        }

        uint256 earliest = (latestRound + 1) * feed.interval() / 1000;
        if (VM.getBlockTimestamp() < earliest) VM.warp(earliest);

        uint256 observedAt = VM.getBlockTimestamp() * 1000;
        (address proposer, GossipPrice.Signature[] memory signatures) = signPrice(feed, price, observedAt);
        feed.submit(price, observedAt, proposer, signatures);
    }

    /// @notice Signs a price, and returns the remaining arguments for a feed's `submit` and `verify` functions.
    /// @param observedAt When the price was observed, in milliseconds since the Unix epoch.
    function signPrice(GossipPriceFeed feed, uint256 price, uint256 observedAt)
        internal
        view
        returns (address proposer, GossipPrice.Signature[] memory signatures)
    {
        proposer = signers()[0];
        bytes32 domain = GossipPrice.domainOf(feed.network());
        bytes32 pair = keccak256(bytes(feed.description()));
        bytes32 source = keccak256(bytes(feed.source()));
        uint256 round = observedAt / feed.interval();
        signatures = sign(GossipPrice.idOf(domain, pair, price, round, observedAt, source, proposer));
    }

    /// @notice Returns the signatures of all four signers, in the order that {GossipPrice.verify} expects.
    function sign(bytes32 id) internal pure returns (GossipPrice.Signature[] memory signatures) {
        uint8[4] memory keys = _keys();
        signatures = new GossipPrice.Signature[](keys.length);
        for (uint256 i = 0; i < keys.length; ++i) {
            (uint8 v, bytes32 r, bytes32 s) = VM.sign(keys[i], id);
            signatures[i] = GossipPrice.Signature(r, s | bytes32(uint256(v - 27) << 255));
        }
    }

    /// @return list The addresses of the test signers, in ascending order.
    function signers() internal pure returns (address[] memory list) {
        uint8[4] memory keys = _keys();
        list = new address[](keys.length);
        for (uint256 i = 0; i < keys.length; ++i) {
            list[i] = VM.addr(keys[i]);
        }
    }

    /// Returns the private keys, sorted by their addresses in ascending order.
    function _keys() private pure returns (uint8[4] memory) {
        return [4, 2, 3, 1];
    }
}
