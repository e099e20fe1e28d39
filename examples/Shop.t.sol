// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

// A contract that reads a feed, and its test. Save this file in the test/ folder of a Foundry project, and run:
//   curl --max-time 300 -O $NODES/gossip-price.tgz && npm install ./gossip-price.tgz
//   forge test --remappings gossip-price/=node_modules/gossip-price/

import {GossipPriceFeed} from "gossip-price/contracts/GossipPriceFeed.sol";
import {TestPrices} from "gossip-price/contracts/TestPrices.sol";

contract Shop {
    /// The `--heartbeat` of `gossip-price push` (one hour), plus a margin of 10 minutes.
    uint256 private constant MAX_AGE = 70 minutes;
    GossipPriceFeed public immutable feed;

    constructor(GossipPriceFeed feed_) {
        feed = feed_;
    }

    /// Converts whole dollars to wei. Both the price and ether have 18 decimals, hence the factor of 1e36.
    function weiFor(uint256 dollars) external view returns (uint256) {
        return dollars * 1e36 / feed.latestPrice(MAX_AGE);
    }
}

contract ShopTest {
    function testFollowsThePrice() external {
        GossipPriceFeed feed = TestPrices.deployFeed("ETH-USD");
        Shop shop = new Shop(feed);

        TestPrices.setPrice(feed, 2500e18);
        require(shop.weiFor(250) == 0.1 ether, "at 2500 dollars");

        TestPrices.setPrice(feed, 1250e18);
        require(shop.weiFor(250) == 0.2 ether, "at 1250 dollars");
    }
}
