import { encodeRefusalMessage } from '../src/p2p/notices/refusal-message.ts'
import { encodeStatusMessage } from '../src/p2p/notices/status-message.ts'
import { UNLISTED_SIGNER } from '../test/helpers/core/test-inbox.ts'
import { REFUSED, createTestNotices, signRefusal, signStatus } from '../test/helpers/p2p/test-notices.ts'
import { OBSERVED_AT, alice, bob, carol, statement } from '../test/helpers/protocol/statements.ts'
import { withGroup } from './encodings.ts'
import { type Target, rule } from './target.ts'

const { network } = statement()
/** More than the allowed signers and the limit of neighbours. */
const NODES_AT_MOST = 8 + 64

export const noticeValidators: Target = {
  name: 'notice-validators',
  about: 'messages of status and of refusals: validation by the complete inboxes',
  form: 'protobuf',
  seeds: () => [
    ...[alice, bob, UNLISTED_SIGNER].map((signer) => encodeStatusMessage(signStatus(signer))),
    encodeStatusMessage(signStatus(carol, { peerId: 'neighbour', sequence: OBSERVED_AT + 1 })),
    withGroup(encodeStatusMessage(signStatus(alice, { sequence: OBSERVED_AT + 2 }))),
    encodeRefusalMessage([signRefusal(bob)], { network }),
    withGroup(encodeRefusalMessage([signRefusal(bob)], { network })),
    encodeRefusalMessage([signRefusal(carol, { reason: 'outside-window' }), signRefusal(UNLISTED_SIGNER)], { network }),
  ],
  open() {
    const node = createTestNotices()
    const held = node.receive(REFUSED)
    let inputs = 0
    return async (input) => {
      await held
      const faults = node.logger.at('error').length
      // Otherwise the sender would be expelled, and its messages ignored.
      inputs += 1
      const status = await node.receiveStatus(input, `peer ${inputs}`)
      const refusals = await node.receiveRefusals(input, `peer ${inputs}`)
      node.taken.length = 0
      rule(node.logger.at('error').length === faults, 'no internal error is logged')
      rule(node.directory.getNodes().length <= NODES_AT_MOST, 'the number of known nodes is limited')
      for (const { signer, signature, refusal } of node.refused.splice(0)) {
        rule(
          refusal.statement === REFUSED.id && signature.length === 65,
          'only refusals of held statements are accepted',
        )
        rule(
          node.engine.pool.get(REFUSED.id)?.refusals.get(signer)?.signature === signature,
          'accepted refusals are stored',
        )
      }
      return [status, refusals].map((result) => ('code' in result ? result.code : 'new')).join(' / ')
    }
  },
}
