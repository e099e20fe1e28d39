// https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md

import type { ConnectionProtector } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { xsalsa20 } from '@noble/ciphers/salsa.js'
import { randomBytes } from '@noble/ciphers/utils.js'
import { asMetered } from './metered-connection.ts'

const NONCE_BYTES = 24
const BLOCK_BYTES = 64

/**
 * Creates the protector that encrypts connections with the key of a private network. `@libp2p/pnet` never frees the WebAssembly memory of
 * its ciphers, and ends the process after about 5,000 connections, even if their peers don't have the key.
 */
export function createPrivateNetwork(key: Uint8Array): ConnectionProtector {
  return {
    async protect(connection, options) {
      const localNonce = randomBytes(NONCE_BYTES)
      const handshake = byteStream(connection)
      const [remoteNonce] = await Promise.all([
        handshake.read({ ...options, bytes: NONCE_BYTES }),
        handshake.write(localNonce, options),
      ])
      const encrypt = createCipher(key, localNonce)
      const decrypt = createCipher(key, remoteNonce.slice())
      asMetered(handshake.unwrap()).useCipher({ encrypt, decrypt })
      return connection
    },
  }
}

/** The cipher throws after 256 GiB, when its block counter would overflow. That closes the connection. */
function createCipher(key: Uint8Array, nonce: Uint8Array): (data: Uint8Array) => Uint8Array {
  let position = 0
  return (data) => {
    // The key stream can only be resumed at the start of a block.
    const block = Math.floor(position / BLOCK_BYTES)
    const offset = position % BLOCK_BYTES
    const padded = new Uint8Array(offset + data.byteLength)
    padded.set(data, offset)
    position += data.byteLength
    return xsalsa20(key, nonce, padded, padded, block).subarray(offset)
  }
}
