import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { scheduleIsolationLog } from '../../../../../src/node/monitoring/logging/isolation-log.ts'
import type { ReachProblem } from '../../../../../src/node/monitoring/reachability.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../../src/protocol/network.ts'
import { ANYONE } from '../../../../../src/protocol/signer-set.ts'
import { createSettings } from '../../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { alice, bob, carol } from '../../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

const WITH_SIGNERS = createSettings([alice, bob, carol])
const OPEN = { ...WITH_SIGNERS, signers: ANYONE }
const ISOLATED = { about: 'isolated', reason: 'it has no peer', isIsolated: true }

/** Returns the levels of the lines that a node logs in its first minute. It is isolated at first, and has `laterProblem` after 20 s. */
async function getLoggedLevels(settings: NetworkSettings, laterProblem: ReachProblem | undefined): Promise<string[]> {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  let problem: ReachProblem | undefined = ISOLATED
  scheduleIsolationLog({ clock, logger, settings: createFixedSettings(settings), findReachProblem: () => problem })
  await clock.advance(20_000)
  problem = laterProblem
  await clock.advance(39_000)
  return logger.lines.map(({ level }) => level)
}

describe('scheduleIsolationLog', () => {
  it('warns within a minute if a node without a list of signers has no peer to contact', async () => {
    assert.deepEqual(await getLoggedLevels(OPEN, ISOLATED), ['warn'])
  })

  it('does not warn the first of several listed signers', async () => {
    assert.deepEqual(await getLoggedLevels(WITH_SIGNERS, ISOLATED), ['info'])
  })

  it('logs nothing if another node has connected, even if there is no quorum yet', async () => {
    assert.deepEqual(await getLoggedLevels(OPEN, undefined), [])
    assert.deepEqual(await getLoggedLevels(OPEN, { about: '', reason: 'one signer is missing' }), [])
  })
})
