// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {GossipPrice} from "gossip-price/contracts/GossipPrice.sol";

/// Settles at the price of one round that is chosen in advance. Anyone can supply the proof, and only one price can be proven.
contract Settlement {
    uint256 private constant MINIMUM = 3; // The network's quorum (GP_MINIMUMSIGNERCOUNT).
    uint256 private constant ROUND_LENGTH_MS = 600_000; // The network's GP_FETCHPRICEINTERVAL, in milliseconds.
    uint256 public immutable round; // The Unix time of the settlement, divided by the round length.
    address[] public signers;
    uint256 public price;

    constructor(uint256 round_, address[] memory signers_) {
        GossipPrice.checkSigners(signers_, MINIMUM);
        round = round_;
        signers = signers_;
    }

    /// @param proof The output of `gossip-price prove ID --past`.
    function settle(bytes calldata proof) external {
        bytes32 domain = GossipPrice.domainOf("gossip-price");
        (uint256 provenPrice, uint256 observedAt) =
            GossipPrice.pastPrice(proof, domain, keccak256("ETH-USD"), signers, MINIMUM);
        require(observedAt / ROUND_LENGTH_MS == round, "the price of another round");
        price = provenPrice;
    }
}
