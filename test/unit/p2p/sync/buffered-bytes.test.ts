import assert from 'node:assert/strict'
import { it } from 'node:test'
import { BufferedBytes, MAX_BUFFERED_BYTES_PER_PEER } from '../../../../src/p2p/sync/buffered-bytes.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'

it("gives a signer no more room under a new peer id, and none of another signer's room", () => {
  const { scores, protectedRoles } = createTestScores()
  const buffered = new BufferedBytes((peerId) => scores.getAccount(peerId))
  const first = buffered.reserve('old id')
  protectedRoles.set('old id', ['liar'])
  first.add(MAX_BUFFERED_BYTES_PER_PEER)

  protectedRoles.set('old id', []).set('honest id', ['liar', 'honest'])
  buffered.reserve('honest id').add(MAX_BUFFERED_BYTES_PER_PEER)

  protectedRoles.set('honest id', ['honest']).set('new id', ['liar'])
  const second = buffered.reserve('new id')
  assert.throws(() => second.add(1), { code: 'too-long' })

  first.release()
  second.release()
  buffered.reserve('new id').add(MAX_BUFFERED_BYTES_PER_PEER)
})
