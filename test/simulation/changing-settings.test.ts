import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SimulatedDatabase } from '../../simulation/database/database.ts'
import { Machine } from '../../simulation/machine/machine.ts'
import type { ProcessObserver } from '../../simulation/machine/node-process.ts'
import { SIMULATION_START_MS } from '../../simulation/runtime/process-clock.ts'
import { createScenario, getSimulatedKeys } from '../../simulation/scenario.ts'
import { createWorld } from '../../simulation/world.ts'
import type { NetworkSettings } from '../../src/protocol/network.ts'
import {
  type NetworkVersion,
  applyChange,
  getVersionChange,
  createConfiguredVersion,
  getVersionId,
} from '../../src/protocol/members/network-version.ts'
import { createSignerSet } from '../../src/protocol/signer-set.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import type { SignedVersion } from '../../src/protocol/members/version-chain.ts'
import { createSettingsByRound } from '../../src/protocol/trust/round-rules.ts'

const ROUND_MS = 120_000
const FIRST_ROUND = getRoundAt(SIMULATION_START_MS, ROUND_MS)
/** The first round with other settings, of five. */
const CHANGE = 2
const ROUNDS = 5
/** So long that rows of a round are written in the next one. */
const QUIET_MS = 125_000
const NAMES = ['a', 'b', 'c', 'd'] as const

describe('running nodes whose network changes its signers, quorum, quiet period, pairs and source', () => {
  it('miss no round, and apply the old settings to statements of earlier rounds, even after a restart', async () => {
    const keys = getSimulatedKeys(NAMES.length)
    const entries = keys.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
    const configured: NetworkSettings = {
      network: 'simulation',
      pairs: ['ETH-USD'],
      source: 'coinbase',
      intervalMs: ROUND_MS,
      quietPeriodMs: QUIET_MS,
      minimumSigners: 2,
      maximumSigners: 4,
      maxDeviation: 10_000_000n,
      signers: createSignerSet(entries.slice(0, 3)),
    }
    const unchanged = getVersionChange(createConfiguredVersion(configured))
    const first = applyChange(createConfiguredVersion(configured), unchanged, { number: 1, firstRound: FIRST_ROUND })
    const second = applyChange(
      first,
      {
        ...unchanged,
        pairs: ['BTC-USD', 'ETH-USD'],
        source: 'kraken',
        quietPeriod: 5_000,
        minimum: 3,
        members: keys.slice(1).map(({ address }) => ({ signer: address, name: '' })),
      },
      { number: 2, firstRound: (FIRST_ROUND + CHANGE) as Round },
    )
    const chain: SignedVersion[] = [toSignedVersion(first)]

    const lines: string[] = []
    const scenario = createScenario({ seed: 1, nodes: keys.length, rounds: ROUNDS, faults: [], tables: 'own' })
    const world = {
      ...createWorld({ ...scenario, settings: configured }, { write: (line) => lines.push(line) }),
      settings: createSettingsByRound({ chain: () => chain, configured }),
    }
    const { scheduler } = world
    const errors: unknown[] = []
    const machines = keys.map((key, index) => {
      const database = new SimulatedDatabase(() => undefined)
      const options = { index, key, database, aheadMs: 0, rate: 1, syncsWrites: true, losesSigningHistory: false }
      return new Machine({ world, observer: createObserver(errors) }, options)
    })
    const [a, , c] = machines
    assert.ok(a !== undefined && c !== undefined)
    const scheduleAt = (ms: number, task: () => void): void => void scheduler.after(ms * 1_000, task)
    for (const machine of machines) machine.start()
    scheduleAt(1.5 * ROUND_MS, () => void chain.push(toSignedVersion(second)))
    // So statements of the last round before the change have two signatures, which is no quorum after it.
    scheduleAt(0.9 * ROUND_MS, () => void (c.sourceState.isDown = true))
    scheduleAt(CHANGE * ROUND_MS, () => void (c.sourceState.isDown = false))
    scheduleAt(CHANGE * ROUND_MS - 5_000, () => a.kill())
    scheduleAt(CHANGE * ROUND_MS + 1_000, () => a.start())
    await scheduler.run((ROUNDS - 0.5) * ROUND_MS * 1_000)

    const getName = (signer: string): string => NAMES[keys.findIndex(({ address }) => address === signer)] ?? signer
    const expected = [
      ...['a', 'b', 'c'].map((proposer) => `0 ETH-USD coinbase ${proposer}: abc`),
      ...['a', 'b'].map((proposer) => `1 ETH-USD coinbase ${proposer}: ab`),
      ...[2, 3, 4].flatMap((round) =>
        ['BTC-USD', 'ETH-USD'].flatMap((pair) =>
          ['b', 'c', 'd'].map((proposer) => `${round} ${pair} kraken ${proposer}: bcd`),
        ),
      ),
    ]
    for (const { name, database } of machines) {
      const rows = Array.from(database.rows.values(), ({ attestation: { statement, signatures } }) => {
        const { round, pair, source, proposer } = statement
        const signers = Array.from(signatures.keys(), getName).toSorted().join('')
        return `${round - FIRST_ROUND} ${pair} ${source} ${getName(proposer)}: ${signers}`
      })
      assert.deepEqual(rows.toSorted(), expected, name)
    }
    assert.deepEqual(errors, [])
    const complaints = lines.filter((line) =>
      /different network settings|not be written|no quorum for|is banned/.test(line),
    )
    assert.deepEqual(complaints, [])
  })
})

function toSignedVersion(version: NetworkVersion): SignedVersion {
  return { id: getVersionId(version), version, signatures: new Map() }
}

const ignore = (): void => undefined

function createObserver(errors: unknown[]): ProcessObserver {
  return {
    onEvent: ignore,
    onPublish: ignore,
    onStored: ignore,
    onWrite: ignore,
    onStatus: ignore,
    onDisconnect: ignore,
    onExit: ignore,
    onInternalError: (_, what, error) => void errors.push([what, error]),
  }
}
