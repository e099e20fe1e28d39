import assert from 'node:assert/strict'
import { it } from 'node:test'
import { logTimestampAdvice } from '../../../../src/node/monitoring/start-log.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

function isAdviceLogged(network: string, stampServers: readonly string[]): boolean {
  const logger = new RecordingLogger()
  logTimestampAdvice(logger, network, stampServers)
  return logger.lines.length > 0
}

it('advice about timestamps is logged only if the network could have them and has none', () => {
  assert.equal(isAdviceLogged('acme', []), true)
  assert.equal(isAdviceLogged('acme-simulated', []), false)
  assert.equal(isAdviceLogged('acme', ['http://127.0.0.1:9']), false)
})
