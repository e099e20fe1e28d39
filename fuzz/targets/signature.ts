import { WASM_SECP256K1, getSecp256k1 } from '../../src/core/keys/load-secp256k1.ts'
import { isErr } from '../../src/lib/result.ts'
import { fromHex, toHex } from '../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../src/protocol/noble-secp256k1.ts'
import { SIGNATURE_BYTES, recoverSigner, validateSignatureFormat } from '../../src/protocol/signature.ts'
import { attest, statement, testSigners } from '../../test/helpers/protocol/statements.ts'
import { type Target, assertRule } from '../target.ts'

const DIGEST_BYTES = 32
/** Only one input in this many also goes to the slower implementations, because JavaScript takes 2 ms to recover a signer. */
const SAMPLE_INTERVAL = 64

const { curve } = getSecp256k1()
const otherCurves = [await WASM_SECP256K1.load(), nobleSecp256k1]

/** Each input is a 32-byte digest followed by a signature. All implementations must agree on it. */
export const signature: Target = {
  name: 'signature',
  description: `signature recovery with ${curve.implementation}, compared with the other implementations`,
  format: 'bytes',
  seeds: () =>
    testSigners(6).map((signer, index) => {
      const { id, signatures } = attest(statement({ observedAt: 1_000 * index }), signer)
      return Uint8Array.of(...fromHex(id), ...(signatures.get(signer.address) ?? []))
    }),
  createDecoder: () => (input) => {
    const digest = new Uint8Array(DIGEST_BYTES)
    digest.set(input.subarray(0, DIGEST_BYTES))
    const signatureBytes = input.slice(DIGEST_BYTES)
    const invalid = validateSignatureFormat(signatureBytes)
    if (invalid !== undefined) return invalid.error
    assertRule(signatureBytes.length === SIGNATURE_BYTES, 'a signature has 65 bytes')

    // The sample depends only on the input, so that a failure can be replayed.
    const byteSum = digest.reduce((total, byte) => total + byte, 0)
    const isInSample = byteSum % SAMPLE_INTERVAL === 0

    const signed = { id: toHex(digest), signature: signatureBytes }
    const recovered = recoverSigner(curve, signed)
    if (isInSample) {
      for (const otherCurve of otherCurves) {
        const isSame = JSON.stringify(recoverSigner(otherCurve, signed)) === JSON.stringify(recovered)
        assertRule(isSame, `${otherCurve.implementation} agrees with ${curve.implementation}`)
      }
    }
    return isErr(recovered) ? recovered.error : 'recovered'
  },
}
