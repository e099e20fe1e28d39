import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { PendingChange } from '../../../../src/agreements/members/membership.ts'
import { createDecisionLogger } from '../../../../src/agreements/members/open-decisions.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { testSigner } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('a proposal to sign the current settings is logged with a description', () => {
  const logger = new RecordingLogger()
  const { version } = firstVersion([[testSigner(1), 'oslo']])
  const adoption = { id: '0x01', change: getVersionChange(version) } as Partial<PendingChange> as PendingChange
  createDecisionLogger(logger)({ requests: [], changes: [adoption] }, version)
  assert.match(logger.at('info').join(), /approval: \w/)
})
