import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { StoredVersions } from '../../../../src/agreements/members/stored-versions.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { SignedVersion, TrustRoot, VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { TEST_CHAIN, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const [first, second] = TEST_CHAIN as [SignedVersion, SignedVersion]
const MEMBERS = [alice, bob, carol]
const OPENED = { kind: 'invalidated' } as const
const COMMITTED = { kind: 'committed', rows: [] } as const

/** A node with the chain `known`, whose database holds the versions `stored`. */
function open(known: VersionChain, stored: readonly SignedVersion[] = []) {
  const logger = new RecordingLogger()
  const table = {
    isDown: false,
    saved: [] as VersionChain[],
    async readVersionsExcept(ids: readonly string[]) {
      if (table.isDown) throw new Error('down')
      return stored.filter(({ id }) => !ids.includes(id)).map(toSignedVersionJson)
    },
    async saveVersions(chain: VersionChain) {
      await new Promise(setImmediate)
      table.saved.push(chain)
    },
  }
  const local = {
    root: { kind: 'founder', founder: alice.address } as TrustRoot,
    chain: known,
    async adopt(chain: VersionChain) {
      // A caller that doesn't wait for network.json gets ahead of this.
      await new Promise(setImmediate)
      local.chain = chain
    },
  }
  const clock = new ManualClock()
  const versions = new StoredVersions({ clock, logger, curve: testCurve, table, local })
  return { clock, logger, table, local, versions, getIds: () => local.chain.map(({ id }) => id) }
}

describe('the versions in the database', () => {
  it('are written once, and again after a failure, which logs one warning', async () => {
    const { logger, table, local, versions } = open([first])
    table.isDown = true
    await versions.handle(COMMITTED)
    await versions.handle(COMMITTED)
    assert.deepEqual([table.saved.length, logger.lines.length], [0, 1])

    table.isDown = false
    await versions.handle(COMMITTED)
    await versions.handle(COMMITTED)
    local.chain = TEST_CHAIN
    await versions.handle(COMMITTED)
    assert.deepEqual(table.saved, [[first], TEST_CHAIN])

    // The versions may be missing from a restored backup.
    await versions.handle(OPENED)
    assert.equal(table.saved.length, 3)
  })

  it('are adopted in any order, as far as the members have signed them', async () => {
    const third = nextVersion(second, { quietPeriod: 5_000, firstRound: 20 }, MEMBERS)
    const forged = nextVersion(third, { minimum: 1, firstRound: 30 }, [alice])
    const { versions, getIds } = open([first], [forged, third, first, second])
    await versions.handle(OPENED)
    assert.deepEqual(getIds(), [first.id, second.id, third.id])
    assert.equal(versions.getConflict(), undefined)
  })

  it('are adopted by a statically configured node that has lost its network.json', async () => {
    const configured = signVersion({ ...first.version, number: 0 }, [])
    const change = nextVersion(configured, { deviation: 1, firstRound: 10 }, MEMBERS)
    const { versions, local, getIds } = open([], [change])
    local.root = { kind: 'configured', version: configured.version }
    await versions.handle(OPENED)
    assert.deepEqual(getIds(), [change.id])
  })

  it('are read at the next event if the query after a failover has failed', async () => {
    const stored = [first]
    const { table, versions, getIds } = open([first], stored)
    await versions.handle(OPENED)
    stored.push(second)
    table.isDown = true
    await versions.handle(OPENED)
    table.isDown = false
    await versions.handle(COMMITTED)
    assert.deepEqual(getIds(), [first.id, second.id])
  })

  it('are ignored if they belong to a trial with the same name, founder and members', async () => {
    const created = signVersion({ ...first.version, firstRound: second.version.firstRound }, MEMBERS)
    const { versions, getIds } = open([created], TEST_CHAIN)
    await versions.handle(OPENED)
    assert.deepEqual([versions.getConflict(), getIds()], [undefined, [created.id]])
  })

  it('are found within ten minutes after a backup is copied into the database', async () => {
    const stored = [first]
    const { clock, versions, getIds } = open([first], stored)
    await versions.handle(OPENED)
    stored.push(second)
    await clock.advance(600_000)
    await versions.handle(COMMITTED)
    assert.deepEqual(getIds(), [first.id, second.id])
  })

  it('are no conflict if they only repeat a change that the node knows, and do not hide the next change', async () => {
    const roundsPerDay = DAY_MS / first.version.interval
    const startOn = (day: number, number: number) =>
      nextVersion(first, { quietPeriod: 5_000, firstRound: day * roundsPerDay, number }, MEMBERS)
    const original = startOn(10, 2)
    const stored = [startOn(5, 3), startOn(15, 4)]
    const { versions, getIds } = open([first, original], stored)
    await versions.handle(OPENED)
    assert.deepEqual([versions.getConflict(), getIds()], [undefined, [first.id, original.id]])

    const next = nextVersion(original, { quietPeriod: 6_000, firstRound: 20 * roundsPerDay }, MEMBERS)
    stored.push(next)
    await versions.handle(OPENED)
    assert.equal(getIds().at(-1), next.id)
  })

  it('are a conflict if a contradiction hides a change that follows a repeat', async () => {
    const repeat = nextVersion(first, { quietPeriod: 10_000, firstRound: 11, number: 3 }, MEMBERS)
    const successors = [1, 2].map((deviation) => nextVersion(repeat, { deviation, firstRound: 20 }, MEMBERS))
    const { versions, getIds } = open(TEST_CHAIN, [repeat, ...successors])
    await versions.handle(OPENED)
    assert.deepEqual(getIds(), [first.id, second.id])
    assert.notEqual(versions.getConflict(), undefined)
  })

  it('are a conflict if they contradict each other, until a peer supplies one of them', async () => {
    const rival = nextVersion(first, { quietPeriod: 5_000, firstRound: 10 }, MEMBERS)
    const { versions, local, getIds } = open([first], [first, second, rival])
    await versions.handle(OPENED)
    assert.deepEqual(getIds(), [first.id])
    assert.match(versions.getConflict() ?? '', new RegExp(`${second.id}.*${rival.id}`))

    local.chain = TEST_CHAIN
    await versions.handle(COMMITTED)
    assert.deepEqual([versions.getConflict(), getIds()], [undefined, [first.id, second.id]])
  })
})
