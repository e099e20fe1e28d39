import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getEffectiveConfig, warnAboutIgnoredVariables } from '../../../../src/agreements/members/effective-config.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import { alice, bob, carol, dave, round, testSigner } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { createConfiguredNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { createConfiguredVersion, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'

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

describe('a statically configured network whose first signed change removes dave from round 100 on', () => {
  const members = [alice, bob, carol, dave]
  const config = requireConfig({ GP_SIGNERS: members.map(({ address }) => address).join() })
  const saved = createConfiguredNetwork(config.settings, undefined)
  const root = signVersion(createConfiguredVersion(config.settings), [])
  const remaining = getVersionChange(root.version).members.filter(({ signer }) => signer !== dave.address)
  const removal = nextVersion(root, { members: remaining, firstRound: 100 }, members)

  it('keeps the signers of the earlier rounds if GP_SIGNERS is deleted', () => {
    const { settings } = getEffectiveConfig(saved, { config: requireConfig({}), chain: () => [removal], nowMs: 0 })
    const { signers } = settings.at(round(99))
    assert.equal(signers.allows(dave.address, round(99)), true)
    assert.equal(signers.allows(testSigner(9).address, round(99)), false)
  })

  it("stops counting dave's key without a restart", () => {
    let chain: VersionChain = []
    const { settings } = getEffectiveConfig(saved, { config, chain: () => chain, nowMs: 0 })
    const isDaveAllowed = (): boolean => settings.at(round(100)).signers.allows(dave.address, round(100))
    assert.equal(isDaveAllowed(), true)
    chain = [removal]
    assert.equal(isDaveAllowed(), false)
  })
})
