// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {AggregatorV3Interface} from "./AggregatorV3Interface.sol";
import {GossipPrice} from "./GossipPrice.sol";
import {SignerList} from "./SignerList.sol";

/// @title The newest price of a pair, signed by a gossip-price network
/// @notice Anyone can submit a price. The owner chooses the signers, and can do nothing else.
contract GossipPriceFeed is AggregatorV3Interface {
    error InvalidInterval();
    error InvalidPrice();
    error InFuture(uint256 observedAt);
    error TooOld(uint256 observedAt);
    error NotNewer(uint256 round, uint256 latestRound);
    error NoData();
    error NotOwner();

    /// As in Chainlink's feeds. `updatedAt` is when the price was observed, in seconds.
    event AnswerUpdated(int256 indexed current, uint256 indexed roundId, uint256 updatedAt);
    event SignersChanged(address[] signers, uint256 minimum);
    event OwnershipOffered(address indexed owner, address indexed newOwner);
    event OwnerChanged(address indexed previousOwner, address indexed owner);

    uint8 public constant decimals = 18;
    uint256 public constant version = 1;
    uint256 private constant PRICE_LIMIT = 10 ** 36;
    uint256 private constant MAX_AHEAD = 60_000;

    string public network;
    /// The pair, as "ETH-USD".
    string public description;
    string public source;
    /// The length of a round, in milliseconds.
    uint256 public immutable interval;
    /// How old a price can be when it is submitted, in milliseconds.
    uint256 public immutable maxAge;

    bytes32 private immutable domain;
    bytes32 private immutable pairHash;
    bytes32 private immutable sourceHash;

    /// All that {submit} reads and writes, in one word. From the lowest bit: the price, 120 bits; when it was observed in
    /// milliseconds, 48; how many signers a price needs, 8; the number of the current {SignerList}, 8.
    uint256 private state;

    address public owner;
    address public pendingOwner;

    modifier onlyOwner() {
        if (msg.sender != owner) revert NotOwner();
        _;
    }

    /// @param intervalSeconds the length of a round of the network, GP_FETCHPRICEINTERVAL
    /// @param maxAgeSeconds how old a price can be when it is submitted
    /// @param signers_ in ascending order
    /// @param minimum_ how many of them have to sign a price: more than half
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

    /// @notice Stores a price of a newer round. Anyone can call this.
    /// @param price count of 10^-18 quote units
    /// @param observedAt milliseconds since the Unix epoch
    /// @param signatures in ascending order of signer
    function submit(
        uint256 price,
        uint256 observedAt,
        address proposer,
        GossipPrice.Signature[] calldata signatures
    ) external {
        uint256 current = state;
        uint256 round = observedAt / interval;
        uint256 latestRound = _observedAt(current) / interval;
        // Nothing overflows: times after the first check are small.
        unchecked {
            uint256 time = block.timestamp * 1000;
            // A price from the far future would block the feed until then.
            if (observedAt > time + MAX_AHEAD) revert InFuture(observedAt);
            // Otherwise anybody could choose among old prices while the feed has no newer one.
            if (observedAt + maxAge < time) revert TooOld(observedAt);
        }
        // The first price of a round remains. This also excludes the same price again.
        if (round <= latestRound) revert NotNewer(round, latestRound);
        _verify(current, price, round, observedAt, proposer, signatures);
        state = (current >> 168 << 168) | (observedAt << 120) | price;
        emit AnswerUpdated(int256(price), round, observedAt / 1000);
    }

    /// @notice Reverts unless the current signers signed this price. It can be of any time.
    /// @return id of the price
    function verify(
        uint256 price,
        uint256 observedAt,
        address proposer,
        GossipPrice.Signature[] calldata signatures
    ) external view returns (bytes32 id) {
        return _verify(state, price, observedAt / interval, observedAt, proposer, signatures);
    }

    function _verify(
        uint256 current,
        uint256 price,
        uint256 round,
        uint256 observedAt,
        address proposer,
        GossipPrice.Signature[] calldata signatures
    ) private view returns (bytes32 id) {
        // The range of the protocol, which fits into 120 bits.
        if (price == 0 || price >= PRICE_LIMIT) revert InvalidPrice();
        id = GossipPrice.idOf(domain, pairHash, price, round, observedAt, sourceHash, proposer);
        GossipPrice.verify(id, signatures, _signers(current), _minimum(current));
    }

    /// @notice The newest price, if it is not older than `maxAgeSeconds`.
    /// @return price count of 10^-18 quote units
    function latestPrice(uint256 maxAgeSeconds) external view returns (uint256 price) {
        uint256 updatedAt;
        (, price, updatedAt) = _latest();
        // It is never after the block.
        unchecked {
            if (block.timestamp - updatedAt > maxAgeSeconds) revert TooOld(_observedAt(state));
        }
    }

    function latestRoundData() external view returns (uint80, int256, uint256, uint256, uint80) {
        (uint80 round, uint256 price, uint256 updatedAt) = _latest();
        return (round, int256(price), updatedAt, updatedAt, round);
    }

    /// @notice Reverts for all rounds but the newest, the only one that is stored. {verify} takes prices of any round.
    function getRoundData(uint80 roundId) external view returns (uint80, int256, uint256, uint256, uint80) {
        (uint80 round, uint256 price, uint256 updatedAt) = _latest();
        if (roundId != round) revert NoData();
        return (round, int256(price), updatedAt, updatedAt, round);
    }

    /// @return round
    /// @return price
    /// @return updatedAt in seconds, and never after the current block, since consumers compute the age from it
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

    /// @notice How many signers have to sign a price.
    function minimum() external view returns (uint256) {
        return _minimum(state);
    }

    /// @notice Replaces the signers, at most 126 times. The stored price remains.
    /// @param newSigners in ascending order
    /// @param newMinimum how many of them have to sign a price: more than half
    function setSigners(address[] calldata newSigners, uint8 newMinimum) external onlyOwner {
        _setSigners(newSigners, newMinimum);
    }

    function _setSigners(address[] memory newSigners, uint8 newMinimum) private {
        GossipPrice.checkSigners(newSigners, newMinimum);
        // With half or less, two groups of signers could each sign a price without the other.
        if (newMinimum <= newSigners.length / 2) revert GossipPrice.InvalidSigners();
        uint256 current = state;
        uint256 number;
        unchecked {
            number = (current >> 176) + 1;
        }
        // Fails after 127 lists, and on a chain that computes addresses in another way.
        if (address(new SignerList(newSigners)) != _listAddress(number)) revert GossipPrice.InvalidSigners();
        state = (number << 176) | (uint256(newMinimum) << 168) | uint168(current);
        emit SignersChanged(newSigners, newMinimum);
    }

    function _observedAt(uint256 current) private pure returns (uint256) {
        return uint48(current >> 120);
    }

    function _minimum(uint256 current) private pure returns (uint256) {
        return uint8(current >> 168);
    }

    /// Reads the code of the current {SignerList}.
    function _signers(uint256 current) private view returns (address[] memory list) {
        address holder = _listAddress(current >> 176);
        assembly ("memory-safe") {
            let free := mload(0x40)
            let size := extcodesize(holder)
            extcodecopy(holder, free, 0, size)
            mstore(0x40, add(free, size))
            // An ABI-encoded list is a word with its offset, and then what Solidity has in memory for a list.
            list := add(free, 32)
        }
    }

    /// The address of the n-th contract that this one created, 1 to 127: the hash of the RLP encoding of [this, n].
    /// It is computed because reading a stored address costs 2,100 gas.
    function _listAddress(uint256 number) private view returns (address list) {
        uint256 rlp = (0xd694 << 168) | (uint256(uint160(address(this))) << 8) | number;
        assembly ("memory-safe") {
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
