// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

/// @notice Stores a list of addresses as the code of a contract. Regardless of the list's length, reading it costs about as
/// much gas as reading one or two storage slots.
contract SignerList {
    /// The deployed code is the ABI encoding of the list. Calling it does nothing, because its first byte is zero (STOP).
    constructor(address[] memory signers) {
        bytes memory code = abi.encode(signers);
        assembly ("memory-safe") {
            return(add(code, 32), mload(code))
        }
    }
}
