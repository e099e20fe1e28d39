import assert from 'node:assert/strict'
import { it } from 'node:test'
import { warnAboutIgnoredVariables } from '../../../../src/agreements/members/effective-config.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import { alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Returns the ignored variables that a node advises keeping. */
function listVariablesToKeep(wasStatic: boolean) {
  const GP_SIGNERS = [alice, bob, carol].map(({ address }) => address).join()
  const configured = requireConfig({
    GP_SIGNERS,
    GP_MINIMUMSIGNERCOUNT: '2',
    GP_MAXIMUMSIGNERCOUNT: '20',
    GP_PAIRS: 'BTC-USD',
  }).settings
  const current = requireConfig({ GP_SIGNERS: `${GP_SIGNERS},${dave.address}` }).settings
  const logger = new RecordingLogger()
  warnAboutIgnoredVariables(logger, { configured, current, wasStatic })

  assert.equal(logger.lines.length, 4)
  const warnings = logger.lines.map(({ message }) => message).filter((message) => message.includes('network.json'))
  return warnings.map((message) => message.split(' ')[0] ?? '').toSorted()
}

it('advises keeping the ignored variables that a node needs to adopt the signed changes again', () => {
  assert.deepEqual(listVariablesToKeep(true), ['GP_MAXIMUMSIGNERCOUNT', 'GP_MINIMUMSIGNERCOUNT', 'GP_SIGNERS'])
  assert.deepEqual(listVariablesToKeep(false), [])
})
