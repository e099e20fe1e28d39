// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {GossipPrice} from "./GossipPrice.sol";
import {GossipPriceFeed} from "./GossipPriceFeed.sol";

/// The cheat codes of Foundry that {TestPrices} uses, so that it does not depend on forge-std.
interface TestPricesVm {
    function addr(uint256 key) external pure returns (address);
    function sign(uint256 key, bytes32 digest) external pure returns (uint8 v, bytes32 r, bytes32 s);
    function getBlockTimestamp() external view returns (uint256);
    function warp(uint256 timestamp) external;
}

/// @title Signs any price in tests with Foundry
/// @notice It plays a network with the default settings and four signers, whose private keys are 1 to 4. Everybody knows them:
/// never give these signers to a contract on a real chain.
library TestPrices {
    string internal constant NETWORK = "gossip-price";
    string internal constant SOURCE = "coinbase";
    /// The length of a round, in seconds.
    uint32 internal constant INTERVAL = 600;
    uint8 internal constant MINIMUM = 3;

    TestPricesVm private constant VM = TestPricesVm(0x7109709ECfa91a80626fF3989D68f67F5b1DD12D);

    /// @notice Deploys a real feed, without a price. The caller owns it.
    /// @param pair as "ETH-USD"
    function deployFeed(string memory pair) internal returns (GossipPriceFeed) {
        return new GossipPriceFeed(NETWORK, pair, SOURCE, INTERVAL, 1 hours, signers(), MINIMUM);
    }

    /// @notice Gives a feed a price that is observed now. A feed takes one price in each round, so the time advances to the next
    /// round if it has one of this round.
    /// @param feed one that has the {signers}
    /// @param price count of 10^-18 quote units, as 3000e18
    function setPrice(GossipPriceFeed feed, uint256 price) internal {
        uint256 latestRound;
        try feed.latestRoundData() returns (uint80 round, int256, uint256, uint256, uint80) {
            latestRound = round;
        } catch {
            // It has no price yet.
        }
        uint256 earliest = (latestRound + 1) * feed.interval() / 1000;
        if (VM.getBlockTimestamp() < earliest) VM.warp(earliest);
        uint256 observedAt = VM.getBlockTimestamp() * 1000;
        (address proposer, GossipPrice.Signature[] memory signatures) = signPrice(feed, price, observedAt);
        feed.submit(price, observedAt, proposer, signatures);
    }

    /// @notice The other arguments of `submit` and `verify` of a feed.
    /// @param observedAt milliseconds since the Unix epoch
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

    /// @notice The signatures of all signers, as {GossipPrice.verify} takes them.
    function sign(bytes32 id) internal pure returns (GossipPrice.Signature[] memory signatures) {
        uint8[4] memory keys = _keys();
        signatures = new GossipPrice.Signature[](keys.length);
        for (uint256 i = 0; i < keys.length; ++i) {
            (uint8 v, bytes32 r, bytes32 s) = VM.sign(keys[i], id);
            signatures[i] = GossipPrice.Signature(r, s | bytes32(uint256(v - 27) << 255));
        }
    }

    /// @return list in ascending order
    function signers() internal pure returns (address[] memory list) {
        uint8[4] memory keys = _keys();
        list = new address[](keys.length);
        for (uint256 i = 0; i < keys.length; ++i) {
            list[i] = VM.addr(keys[i]);
        }
    }

    /// In ascending order of their addresses.
    function _keys() private pure returns (uint8[4] memory) {
        return [4, 2, 3, 1];
    }
}
