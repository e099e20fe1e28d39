import { isDeepStrictEqual } from 'node:util'
import { isErr } from '../../src/lib/result.ts'
import {
  RefusalMessage,
  type ParsedRefusal,
  encodeRefusalMessage,
  parseRefusal,
} from '../../src/p2p/notices/refusal-message.ts'
import { REFUSAL_REASONS, type Refusal, type SignedRefusal } from '../../src/protocol/refusal.ts'
import { alice, attest, bob, price, statement } from '../../test/helpers/protocol/statements.ts'
import { decodeAndCheck } from './encodings.ts'
import { type Target, assertRule } from '../target.ts'

const network = statement().network
const MAX_REFUSALS_PER_MESSAGE = 64

/** Refusal messages, in which a signer explains why it didn't sign a statement. Signatures are not verified here. */
export const refusal: Target = {
  name: 'refusal',
  description: 'refusal messages: decoding and parsing',
  format: 'protobuf',
  seeds() {
    const onePerReason = REFUSAL_REASONS.map(createRefusal)
    const repeated = Array.from({ length: MAX_REFUSALS_PER_MESSAGE }, () => onePerReason).flat()
    const fullMessage = repeated.slice(0, MAX_REFUSALS_PER_MESSAGE)
    const messages = [...onePerReason.map((signed) => [signed]), onePerReason, fullMessage, []]
    return messages.map((refusals, attempt) => encodeRefusalMessage(refusals, { network, attempt }))
  },
  createDecoder: () => (input) => {
    const message = decodeAndCheck(input, RefusalMessage)
    if (message === undefined) return 'malformed'

    const refusals: ParsedRefusal[] = []
    for (const wire of message.refusals) {
      const parsed = parseRefusal(wire, { network })
      if (isErr(parsed)) return parsed.error
      if ('refusal' in parsed) refusals.push(parsed)
    }
    if (refusals.length === 0) return 'empty or unknown reason'

    for (const parsed of refusals) {
      assertRule(/^0x[0-9a-f]{64}$/.test(parsed.refusal.statement), 'a statement id has 32 bytes')
      assertRule(Number.isSafeInteger(parsed.refusal.refusedAt), 'times are exact')
    }
    const signed = refusals.map((parsed) => ({ ...parsed, signer: alice.address }))
    const decodedAgain = RefusalMessage.decode(encodeRefusalMessage(signed, { network }))
    const parsedAgain = decodedAgain.refusals.map((wire) => parseRefusal(wire, { network }))
    assertRule(isDeepStrictEqual(parsedAgain, refusals), 'the refusals survive a round trip')
    return 'well-formed'
  },
}

/** Creates a refusal whose signature is well-formed but invalid. That is enough, because this target doesn't verify signatures. */
function createRefusal(reason: Refusal['reason']): SignedRefusal {
  const refused = attest(statement({ proposer: bob.address }), bob)
  const content: Refusal = {
    network,
    statement: refused.id,
    reason,
    ownPrice: reason === 'deviation' ? price('2999.99') : undefined,
    signedInstead: reason === 'slot-signed' ? attest(statement(), alice).id : undefined,
    refusedAt: Date.UTC(2025, 0, 1),
  }
  const signature = refused.signatures.get(bob.address) ?? new Uint8Array(65)
  return { refusal: content, signer: bob.address, signature }
}
