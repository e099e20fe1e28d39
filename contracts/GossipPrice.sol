// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

/// @title Verifies prices that a gossip-price network has signed
/// @notice The library is stateless, so it can verify any price, new or old, against any set of signers.
library GossipPrice {
    /// A signature in the compact form of ERC-2098: the highest bit of `vs` is v - 27, and the other bits are s.
    struct Signature {
        bytes32 r;
        bytes32 vs;
    }

    /// A price together with the proof that it was the price of its round. After each day, the network signs a record that
    /// commits to the day's prices and to the records of earlier days. The proof links the price to its day's record, and that
    /// record to a signed record, which may belong to a later day. docs/protocol.md describes the records.
    struct PastPrice {
        uint256 price;
        uint256 round;
        uint256 observedAt;
        bytes32 source;
        address proposer;
        /// The ids of all of the round's signed proposals, ordered by price.
        bytes32[] ids;
        /// The Merkle path from the round to the `prices` root in the day's record.
        bytes32[] path;
        /// The remaining fields of the day's record: the day's number, the hash of the ids of its closing prices, and the
        /// Merkle root of the earlier days' records.
        uint256 day;
        bytes32 closes;
        bytes32 history;
        /// The Merkle path from the day's record to the `history` root in the signed record.
        bytes32[] historyPath;
        /// The remaining fields of the signed record. If `signedDay` equals `day`, `signedPrices` and `signedCloses` are ignored.
        uint256 signedDay;
        bytes32 signedPrices;
        bytes32 signedCloses;
        Signature[] signatures;
    }

    /// The price, or the record of its day, needs `missing` more signatures.
    error TooFewSigners(uint256 missing);
    error InvalidSigners();
    /// The price is not the median of its round's proposals.
    error NotPriceOfRound();

    bytes32 private constant DOMAIN_TYPE = keccak256("EIP712Domain(string name,string version,bytes32 salt)");
    bytes32 private constant PRICE_TYPE =
        keccak256("Price(string pair,uint256 price,uint64 round,uint64 observedAt,string source,address proposer)");
    bytes32 private constant DAY_TYPE = keccak256("Day(uint64 day,bytes32 prices,bytes32[] closes,bytes32 history)");
    /// Half the order of the secp256k1 curve.
    uint256 private constant MAX_S = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0;

    /// @return The EIP-712 domain separator of a network. It has no chain id, so a signed price is valid on every chain.
    function domainOf(string memory network) internal pure returns (bytes32) {
        return keccak256(abi.encode(DOMAIN_TYPE, keccak256("gossip-price"), keccak256("1"), keccak256(bytes(network))));
    }

    /// @param domain The network's domain separator, from {domainOf}.
    /// @param pair The keccak256 hash of the pair, for example of "ETH-USD".
    /// @param price The price in the quote currency, with 18 decimals.
    /// @param round `observedAt` divided by the round length in milliseconds, rounded down.
    /// @param observedAt When the price was observed, in milliseconds since the Unix epoch.
    /// @param source The keccak256 hash of the source, for example of "coinbase".
    /// @return id The price's id, which is the EIP-712 digest that the signers sign.
    function idOf(
        bytes32 domain,
        bytes32 pair,
        uint256 price,
        uint256 round,
        uint256 observedAt,
        bytes32 source,
        address proposer
    ) internal pure returns (bytes32 id) {
        bytes32 priceType = PRICE_TYPE;
        // This is equivalent to keccak256(abi.encode(…)) followed by keccak256(abi.encodePacked(…)), and saves 150 gas.
        assembly ("memory-safe") {
            let free := mload(0x40)
            mstore(free, priceType)
            mstore(add(free, 32), pair)
            mstore(add(free, 64), price)
            mstore(add(free, 96), round)
            mstore(add(free, 128), observedAt)
            mstore(add(free, 160), source)
            mstore(add(free, 192), proposer)
            let message := keccak256(free, 224)
            mstore(free, hex"1901")
            mstore(add(free, 2), domain)
            mstore(add(free, 34), message)
            id := keccak256(free, 66)
        }
    }

    /// @notice Reverts unless at least `minimum` of the signers signed the price. Invalid signatures, and signatures from
    /// other addresses, are ignored.
    /// @param id The price's id, from {idOf}.
    /// @param signatures The signatures, sorted by signer address in ascending order.
    /// @param signers The addresses whose signatures count. The list must pass {checkSigners}.
    function verify(bytes32 id, Signature[] calldata signatures, address[] memory signers, uint256 minimum)
        internal
        pure
    {
        // `minimum` is counted down in place: from here on, it is the number of signatures that are still missing.
        uint256 next; // The memory address of the first signer that can still be matched.
        uint256 end; // The memory address at which the list ends.
        assembly ("memory-safe") {
            next := add(signers, 32)
            end := add(next, mul(32, mload(signers)))
        }
        unchecked {
            for (uint256 i = 0; i < signatures.length; ++i) {
                Signature calldata signature = signatures[i];
                uint256 vs = uint256(signature.vs);
                uint256 s = vs & (type(uint256).max >> 1);
                // Anyone can turn a signature into a second valid one with a high s. Like the nodes, accept only the low s.
                if (s > MAX_S) continue;
                // ecrecover returns the zero address for a malformed signature, and that address is never in the list.
                address signer = ecrecover(id, uint8(27 + (vs >> 255)), signature.r, bytes32(s));
                // Both lists are sorted, so a single pass finds every signer, and none of them twice. The search only advances
                // after a match, because an invalid signature can recover to any address and must not skip listed signers.
                bool isListed;
                assembly ("memory-safe") {
                    // Skip the listed signers whose address is lower than the recovered one. Assembly has no while loop, so this stands for:
                    // while (cursor < end && mload(cursor) < signer) cursor += 32;
                    let cursor := next
                    for {} and(lt(cursor, end), lt(mload(cursor), signer)) {} { cursor := add(cursor, 32) }
                    isListed := and(lt(cursor, end), eq(mload(cursor), signer))
                    if isListed { next := add(cursor, 32) }
                }
                // Each listed signer lowers the number of missing signatures by one, and the price is verified once none are
                // missing. An initial `minimum` of 0 wraps around here and never returns to 0, so the function reverts.
                if (isListed && --minimum == 0) return;
            }
        }
        revert TooFewSigners(minimum);
    }

    /// @notice Reverts unless the proof shows that a price was the price of its round. The record in the proof must be signed by
    /// more than two thirds of the signers, and by at least `minimum` of them. The signers of the price itself may have left the
    /// network since then.
    /// @param proof An encoded {PastPrice}, as printed by `gossip-price prove ID --past`.
    /// @param domain The network's domain separator, from {domainOf}.
    /// @param pair The keccak256 hash of the pair, for example of "ETH-USD".
    /// @param signers The network's current signers. The list must pass {checkSigners}.
    /// @param minimum The network's quorum (GP_MINIMUMSIGNERCOUNT).
    /// @return price The price in the quote currency, with 18 decimals.
    /// @return observedAt When the price was observed, in milliseconds since the Unix epoch.
    function pastPrice(bytes calldata proof, bytes32 domain, bytes32 pair, address[] memory signers, uint256 minimum)
        internal
        pure
        returns (uint256 price, uint256 observedAt)
    {
        PastPrice calldata past;
        assembly ("memory-safe") {
            past := proof.offset
        }
        (price, observedAt) = (past.price, past.observedAt);
        bytes32 id = idOf(domain, pair, price, past.round, observedAt, past.source, past.proposer);

        // The price of a round is the median of its proposals, or the lower of the middle two.
        uint256 count = past.ids.length;
        if (count == 0 || past.ids[(count - 1) / 2] != id) revert NotPriceOfRound();

        uint256 needed = signers.length * 2 / 3 + 1;
        verify(_signedRecord(past, domain, pair), past.signatures, signers, needed > minimum ? needed : minimum);
    }

    /// @notice Verifies a past price without a `minimum`. Use it only if the network's quorum is at most two thirds of the signers.
    /// With a higher quorum, it would accept records that have too few signatures.
    function pastPrice(bytes calldata proof, bytes32 domain, bytes32 pair, address[] memory signers)
        internal
        pure
        returns (uint256 price, uint256 observedAt)
    {
        return pastPrice(proof, domain, pair, signers, 0);
    }

    /// @return id The id of the signed record that the proof leads to. A wrong proof leads to an id that nobody has signed.
    function _signedRecord(PastPrice calldata past, bytes32 domain, bytes32 pair) private pure returns (bytes32 id) {
        bytes32 prices = _root(abi.encode(pair, past.round, keccak256(abi.encodePacked(past.ids))), past.path);
        id = idOfDay(domain, past.day, prices, past.closes, past.history);
        if (past.signedDay != past.day) {
            bytes32 history = _root(abi.encode(id), past.historyPath);
            id = idOfDay(domain, past.signedDay, past.signedPrices, past.signedCloses, history);
        }
    }

    /// @param closes The keccak256 hash of the concatenated ids of the day's closing prices.
    /// @return id The id of a day's record, which is the EIP-712 digest that the signers sign.
    function idOfDay(bytes32 domain, uint256 day, bytes32 prices, bytes32 closes, bytes32 history)
        internal
        pure
        returns (bytes32 id)
    {
        bytes32 message = keccak256(abi.encode(DAY_TYPE, day, prices, closes, history));
        return keccak256(abi.encodePacked(hex"1901", domain, message));
    }

    /// Computes the root of a Merkle tree from a leaf and its path.
    function _root(bytes memory leaf, bytes32[] calldata path) private pure returns (bytes32 root) {
        root = keccak256(abi.encode(keccak256(leaf)));
        for (uint256 i = 0; i < path.length; ++i) {
            (bytes32 lower, bytes32 upper) = root < path[i] ? (root, path[i]) : (path[i], root);
            // This is equivalent to keccak256(abi.encode(lower, upper)), but allocates no memory.
            assembly ("memory-safe") {
                mstore(0, lower)
                mstore(32, upper)
                root := keccak256(0, 64)
            }
        }
    }

    /// @notice Reverts unless the addresses are unique, nonzero and sorted in ascending order, and `minimum` is between 1 and the
    /// number of signers.
    function checkSigners(address[] memory signers, uint256 minimum) internal pure {
        if (minimum == 0 || minimum > signers.length) revert InvalidSigners();
        address previous = address(0);
        for (uint256 i = 0; i < signers.length; ++i) {
            if (signers[i] <= previous) revert InvalidSigners();
            previous = signers[i];
        }
    }
}
