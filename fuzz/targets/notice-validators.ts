import { encodeRefusalMessage } from '../../src/p2p/notices/refusal-message.ts'
import { encodeStatusMessage } from '../../src/p2p/notices/status-message.ts'
import { UNLISTED_SIGNER } from '../../test/helpers/core/test-inbox.ts'
import {
  REFUSED as REFUSED_STATEMENT,
  createTestNotices,
  signRefusal,
  signStatus,
} from '../../test/helpers/p2p/test-notices.ts'
import { OBSERVED_AT, alice, bob, carol, statement } from '../../test/helpers/protocol/statements.ts'
import { appendUnknownGroup } from './encodings.ts'
import { type Target, assertRule } from '../target.ts'

const { network } = statement()
/** The directory may contain the 8 allowed signers, and up to 64 directly connected nodes that are not signers. */
const MAX_KNOWN_NODES = 8 + 64

/**
 * *Notices* are the two kinds of gossip other than prices: statuses, in which a node describes itself, and refusals, in which a
 * signer explains why it didn't sign. Every input goes to a node's real inbox for each of the two topics, which validates it.
 */
export const noticeValidators: Target = {
  name: 'notice-validators',
  description: 'status and refusal messages: validation by the complete inboxes',
  format: 'protobuf',
  seeds: () => [
    ...[alice, bob, UNLISTED_SIGNER].map((signer) => encodeStatusMessage(signStatus(signer))),
    encodeStatusMessage(signStatus(carol, { peerId: 'neighbour', sequence: OBSERVED_AT + 1 })),
    appendUnknownGroup(encodeStatusMessage(signStatus(alice, { sequence: OBSERVED_AT + 2 }))),
    encodeRefusalMessage([signRefusal(bob)], { network }),
    appendUnknownGroup(encodeRefusalMessage([signRefusal(bob)], { network })),
    encodeRefusalMessage([signRefusal(carol, { reason: 'outside-window' }), signRefusal(UNLISTED_SIGNER)], { network }),
  ],
  createDecoder() {
    const node = createTestNotices()
    // A node accepts refusals only for statements that it knows.
    const statementReceived = node.receive(REFUSED_STATEMENT)
    let inputCount = 0

    return async (input) => {
      await statementReceived
      const errorsBefore = node.logger.at('error').length
      // Each input comes from a new peer, because a peer is banned after sending invalid messages.
      inputCount += 1
      const peerId = `peer ${inputCount}`
      const statusResult = await node.receiveStatus(input, peerId)
      const refusalsResult = await node.receiveRefusals(input, peerId)
      // The test node records every accepted status. Clear that list, or it would fill the memory.
      node.acceptedStatuses.length = 0

      assertRule(node.logger.at('error').length === errorsBefore, 'no internal error is logged')
      assertRule(node.directory.getNodes().length <= MAX_KNOWN_NODES, 'the number of known nodes is limited')
      const acceptedRefusals = node.refused.splice(0)
      for (const { signer, signature, refusal } of acceptedRefusals) {
        const isForKnownStatement = refusal.statement === REFUSED_STATEMENT.id
        assertRule(isForKnownStatement && signature.length === 65, 'only refusals of known statements are accepted')
        const stored = node.engine.pool.get(REFUSED_STATEMENT.id)?.refusals.get(signer)
        assertRule(stored?.signature === signature, 'accepted refusals are stored')
      }

      const outcomes = [statusResult, refusalsResult].map((result) => ('code' in result ? result.code : 'accepted'))
      return outcomes.join(' / ')
    }
  },
}
