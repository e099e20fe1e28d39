import { loadSecp256k1 } from '../src/keys/native-secp256k1.ts'
import { isErr } from '../src/lib/result.ts'
import { fromHex, toHex } from '../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../src/protocol/noble-secp256k1.ts'
import { SIGNATURE_BYTES, recoverSigner, validateSignatureFormat } from '../src/protocol/signature.ts'
import { attest, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { type Target, rule } from './target.ts'

const DIGEST_BYTES = 32
/** The portable curve is slow: a recovery takes 2 ms. */
const PORTABLE_ONCE_IN = 64

const { curve, fallback: fault } = loadSecp256k1()

/** A digest of 32 bytes, followed by a possible signature. */
export const signature: Target = {
  name: 'signature',
  about: `signatures over digests, recovered by ${fault === undefined ? 'both curves' : 'the portable curve'}`,
  form: 'bytes',
  seeds: () =>
    testSigners(6).map((signer, index) => {
      const { id, signatures } = attest(statement({ observedAt: 1_000 * index }), signer)
      return Uint8Array.of(...fromHex(id), ...(signatures.get(signer.address) ?? []))
    }),
  open: () => (input) => {
    const digest = new Uint8Array(DIGEST_BYTES)
    digest.set(input.subarray(0, DIGEST_BYTES))
    const bytes = input.slice(DIGEST_BYTES)
    const found = validateSignatureFormat(bytes)?.error
    if (found !== undefined) return found
    rule(bytes.length === SIGNATURE_BYTES, 'a signature has 65 bytes')
    const isPortablesTurn = digest.reduce((sum, byte) => sum + byte, 0) % PORTABLE_ONCE_IN === 0
    if (fault !== undefined && !isPortablesTurn) return 'in shape'
    const signed = { id: toHex(digest), signature: bytes }
    const recovered = recoverSigner(curve, signed)
    if (isPortablesTurn) {
      const portable = recoverSigner(nobleSecp256k1, signed)
      rule(JSON.stringify(recovered) === JSON.stringify(portable), 'both curves return the same result')
    }
    return isErr(recovered) ? recovered.error : 'a signer'
  },
}
