"""Keys with which tests sign their own prices."""

from btclib_secp256k1 import keys, recovery

from gossip_price._keccak import keccak


class Key:
    def __init__(self, private_key: bytes) -> None:
        self._private_key = private_key
        public_key = keys.pubkey_from_prvkey(private_key, compressed=False)
        self.address = "0x" + keccak(public_key[1:])[-20:].hex()

    def sign(self, id_: str) -> str:
        signature, recovery_id = recovery.sign(bytes.fromhex(id_[2:]), self._private_key)
        return "0x" + (signature + bytes([27 + recovery_id])).hex()


def get_test_key(number: int) -> Key:
    """Returns one of the keys of the shared test vectors."""
    return Key(keccak(f"gossip-price test key {number}".encode()))
