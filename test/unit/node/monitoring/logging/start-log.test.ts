import assert from 'node:assert/strict'
import { it } from 'node:test'
import { requireConfig } from '../../../../../src/config/config.ts'
import type { Signer } from '../../../../../src/core/consensus/signer.ts'
import { logFirstStart, logStart, logTimestampAdvice } from '../../../../../src/node/monitoring/logging/start-log.ts'
import { createFixedSettings } from '../../../../../src/protocol/network.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { alice, bob } from '../../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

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

function countWarningsWithQuorumOfOne(signers: readonly string[]): number {
  const logger = new RecordingLogger()
  const { settings } = requireConfig({ GP_SIGNERS: signers.join(), GP_MINIMUMSIGNERCOUNT: '1' })
  const signer = { address: alice.address, completeFromMs: 0 } as Signer
  logStart({ logger, clock: new ManualClock(), signer, settings: createFixedSettings(settings) })
  return logger.at('warn').length
}

it('a quorum of one causes a warning only if there are several signers', () => {
  assert.equal(countWarningsWithQuorumOfOne([alice.address]), 0)
  assert.equal(countWarningsWithQuorumOfOne([alice.address, bob.address]), 1)
})

it('a first start shows the directory and the settings to check, and assumes no restore', () => {
  const logger = new RecordingLogger()
  const settings = createFixedSettings(
    requireConfig({ GP_SIGNERS: alice.address, GP_MINIMUMSIGNERCOUNT: '1' }).settings,
  )
  logFirstStart({ logger, settings }, { directory: '/data/node1', isNewKey: true })
  const message = logger.at('info').join()
  assert.match(message, /\/data\/node1 .*working directory.*GP_DATADIR.*GP_NETWORK/)
  assert.doesNotMatch(message, /restore/)
})
