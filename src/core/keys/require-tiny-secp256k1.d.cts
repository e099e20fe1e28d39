import type * as TinySecp256k1 from 'tiny-secp256k1'

export function requireTinySecp256k1(): typeof TinySecp256k1
