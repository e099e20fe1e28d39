// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {AggregatorV3Interface} from "./AggregatorV3Interface.sol";
import {GossipPrice} from "./GossipPrice.sol";
import {SignerList} from "./SignerList.sol";

/// @title Stores the newest price of a pair that a gossip-price network has signed
/// @notice Anyone can submit a price. The owner chooses the signers, and can do nothing else.
contract GossipPriceFeed is AggregatorV3Interface {
    error InvalidInterval();
    error InvalidPrice();
    error InFuture(uint256 observedAt);
    error TooOld(uint256 observedAt);
    error NotNewer(uint256 round, uint256 latestRound);
    error NoData();
    error NotOwner();

    /// The same event as in Chainlink's feeds. `updatedAt` is when the price was observed, in seconds.
    event AnswerUpdated(int256 indexed current, uint256 indexed roundId, uint256 updatedAt);
    event SignersChanged(address[] signers, uint256 minimum);
    event OwnershipOffered(address indexed owner, address indexed newOwner);
    event OwnerChanged(address indexed previousOwner, address indexed owner);

    uint8 public constant decimals = 18;
    uint256 public constant version = 1;
    /// The protocol allows only prices below this limit, so every price fits into 120 bits.
    uint256 private constant PRICE_LIMIT = 10 ** 36;
    /// How far a price's time may be ahead of the block's time, in milliseconds.
    uint256 private constant MAX_AHEAD = 60_000;

    string public network;
    /// The pair, for example "ETH-USD".
    string public description;
    string public source;
    /// The length of a round, in milliseconds.
    uint256 public immutable interval;
    /// The submission window: the maximum age of a price when it is submitted, in milliseconds.
    uint256 public immutable maxAge;

    bytes32 private immutable domain;
    bytes32 private immutable pairHash;
    bytes32 private immutable sourceHash;

    /// Everything that {submit} reads and writes, packed into one storage slot to save gas:
    /// - bits 0 to 119: the price
    /// - bits 120 to 167: when the price was observed, in milliseconds since the Unix epoch
    /// - bits 168 to 175: the number of signatures that a price needs
    /// - bits 176 to 183: the sequence number of the current {SignerList}
    uint256 private state;

    address public owner;
    address public pendingOwner;

    modifier onlyOwner() {
        if (msg.sender != owner) revert NotOwner();
        _;
    }

    /// @param intervalSeconds The network's round length (GP_FETCHPRICEINTERVAL).
    /// @param maxAgeSeconds The submission window: the maximum age of a price when it is submitted.
    /// @param signers_ The addresses whose signatures count, in ascending order.
    /// @param minimum_ The number of signatures that a price needs. It must be more than half of the signers.
    constructor(
        string memory network_,
        string memory pair,
        string memory source_,
        uint32 intervalSeconds,
        uint32 maxAgeSeconds,
        address[] memory signers_,
        uint8 minimum_
    ) {
        if (intervalSeconds == 0) revert InvalidInterval();
        (network, description, source) = (network_, pair, source_);
        domain = GossipPrice.domainOf(network_);
        pairHash = keccak256(bytes(pair));
        sourceHash = keccak256(bytes(source_));
        interval = uint256(intervalSeconds) * 1000;
        maxAge = uint256(maxAgeSeconds) * 1000;
        owner = msg.sender;
        emit OwnerChanged(address(0), msg.sender);
        _setSigners(signers_, minimum_);
    }

    /// @notice Stores a signed price, which must be from a later round than the stored price. Anyone can call this function.
    /// @param price The price in the quote currency, with 18 decimals.
    /// @param observedAt When the price was observed, in milliseconds since the Unix epoch.
    /// @param signatures The signatures, sorted by signer address in ascending order.
    function submit(
        uint256 price,
        uint256 observedAt,
        address proposer,
        GossipPrice.Signature[] calldata signatures
    ) external {
        uint256 packedState = state;
        uint256 round = observedAt / interval;
        uint256 latestRound = _observedAt(packedState) / interval;

        // Nothing here can overflow, because the first check limits `observedAt` to about the current time.
        unchecked {
            uint256 time = block.timestamp * 1000;
            // A price from the far future would block the feed until that time.
            if (observedAt > time + MAX_AHEAD) revert InFuture(observedAt);
            // Without this limit, a submitter could choose among all the prices since the feed's last update.
            if (observedAt + maxAge < time) revert TooOld(observedAt);
        }

        // Only the first price of each round is accepted. This also prevents replays.
        if (round <= latestRound) revert NotNewer(round, latestRound);
        _verify(packedState, price, round, observedAt, proposer, signatures);

        // Keep bits 168 and up, which describe the signers. Replace the time (from bit 120) and the price (from bit 0).
        state = (packedState >> 168 << 168) | (observedAt << 120) | price;
        emit AnswerUpdated(int256(price), round, observedAt / 1000);
    }

    /// @notice Reverts unless the current signers signed this price. The price can be of any age.
    /// @return id The price's id.
    function verify(
        uint256 price,
        uint256 observedAt,
        address proposer,
        GossipPrice.Signature[] calldata signatures
    ) external view returns (bytes32 id) {
        return _verify(state, price, observedAt / interval, observedAt, proposer, signatures);
    }

    function _verify(
        uint256 packedState,
        uint256 price,
        uint256 round,
        uint256 observedAt,
        address proposer,
        GossipPrice.Signature[] calldata signatures
    ) private view returns (bytes32 id) {
        if (price == 0 || price >= PRICE_LIMIT) revert InvalidPrice();
        id = GossipPrice.idOf(domain, pairHash, price, round, observedAt, sourceHash, proposer);
        GossipPrice.verify(id, signatures, _signers(packedState), _minimum(packedState));
    }

    /// @notice Returns the newest price, and reverts if it is older than `maxAgeSeconds`.
    /// @return price The price in the quote currency, with 18 decimals.
    function latestPrice(uint256 maxAgeSeconds) external view returns (uint256 price) {
        uint256 updatedAt;
        (, price, updatedAt) = _latest();
        // The subtraction can't underflow, because `_latest` caps `updatedAt` at the block's time.
        unchecked {
            if (block.timestamp - updatedAt > maxAgeSeconds) revert TooOld(_observedAt(state));
        }
    }

    function latestRoundData() external view returns (uint80, int256, uint256, uint256, uint80) {
        (uint80 round, uint256 price, uint256 updatedAt) = _latest();
        return (round, int256(price), updatedAt, updatedAt, round);
    }

    /// @notice Only the newest round is stored, so this function reverts for any other. Use {verify} for older prices.
    function getRoundData(uint80 roundId) external view returns (uint80, int256, uint256, uint256, uint80) {
        (uint80 round, uint256 price, uint256 updatedAt) = _latest();
        if (roundId != round) revert NoData();
        return (round, int256(price), updatedAt, updatedAt, round);
    }

    /// Unpacks the stored price. `updatedAt` is in seconds, and is capped at the block's time because consumers subtract it
    /// from that time to compute the price's age.
    function _latest() private view returns (uint80 round, uint256 price, uint256 updatedAt) {
        price = uint120(state);
        if (price == 0) revert NoData();
        uint256 observedAt = _observedAt(state);
        round = uint80(observedAt / interval);
        updatedAt = observedAt / 1000;
        if (updatedAt > block.timestamp) updatedAt = block.timestamp;
    }

    function signers() external view returns (address[] memory) {
        return _signers(state);
    }

    /// @notice Returns the number of signatures that a price needs.
    function minimum() external view returns (uint256) {
        return _minimum(state);
    }

    /// @notice Replaces the signers, and keeps the stored price. A feed's signers can be replaced at most 126 times.
    /// @param newSigners The addresses whose signatures count, in ascending order.
    /// @param newMinimum The number of signatures that a price needs. It must be more than half of the signers.
    function setSigners(address[] calldata newSigners, uint8 newMinimum) external onlyOwner {
        _setSigners(newSigners, newMinimum);
    }

    function _setSigners(address[] memory newSigners, uint8 newMinimum) private {
        GossipPrice.checkSigners(newSigners, newMinimum);
        // Without a majority, two disjoint groups of signers could each sign a different price.
        if (newMinimum <= newSigners.length / 2) revert GossipPrice.InvalidSigners();

        uint256 packedState = state;
        uint256 listNumber;
        unchecked {
            listNumber = (packedState >> 176) + 1;
        }
        // The feed finds its list by computing the list's address, so the new list must be deployed at exactly that address.
        // This check fails after 127 lists, and on a chain that doesn't derive contract addresses as Ethereum does.
        if (address(new SignerList(newSigners)) != _listAddress(listNumber)) revert GossipPrice.InvalidSigners();
        // Replace the list's number (from bit 176) and the minimum (from bit 168). Keep the price and its time in the lower bits.
        state = (listNumber << 176) | (uint256(newMinimum) << 168) | uint168(packedState);
        emit SignersChanged(newSigners, newMinimum);
    }

    /// Extracts the price's time from a copy of {state}.
    function _observedAt(uint256 packedState) private pure returns (uint256) {
        return uint48(packedState >> 120);
    }

    /// Extracts the number of signatures that a price needs from a copy of {state}.
    function _minimum(uint256 packedState) private pure returns (uint256) {
        return uint8(packedState >> 168);
    }

    /// Reads the signers from the code of the current {SignerList}.
    function _signers(uint256 packedState) private view returns (address[] memory list) {
        address holder = _listAddress(packedState >> 176);
        assembly ("memory-safe") {
            let free := mload(0x40)
            let size := extcodesize(holder)
            extcodecopy(holder, free, 0, size)
            mstore(0x40, add(free, size))
            // An ABI-encoded array starts with an offset word. The rest matches Solidity's memory layout for an array.
            list := add(free, 32)
        }
    }

    /// Computes the address of the n-th contract that this feed created, for n from 1 to 127. CREATE derives that address from
    /// the hash of the RLP encoding of [this, n]. Reading a stored address instead would cost 2,100 gas.
    function _listAddress(uint256 number) private view returns (address list) {
        // 0xd6 starts an RLP list of 22 bytes, and 0x94 starts a string of 20 bytes. A number below 128 encodes as itself.
        uint256 rlp = (0xd694 << 168) | (uint256(uint160(address(this))) << 8) | number;
        assembly ("memory-safe") {
            // The 23 bytes of the encoding end up in bytes 9 to 31 of the word. An address is the last 20 bytes of the hash.
            mstore(0, rlp)
            list := and(keccak256(9, 23), 0xffffffffffffffffffffffffffffffffffffffff)
        }
    }

    /// @notice Offers the feed to a new owner, who has to accept it.
    function transferOwnership(address newOwner) external onlyOwner {
        pendingOwner = newOwner;
        emit OwnershipOffered(owner, newOwner);
    }

    function acceptOwnership() external {
        if (msg.sender != pendingOwner) revert NotOwner();
        emit OwnerChanged(owner, msg.sender);
        (owner, pendingOwner) = (msg.sender, address(0));
    }
}
