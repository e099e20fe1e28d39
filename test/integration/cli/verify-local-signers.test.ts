import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { type RowQuorumLookup, startControlServer } from '../../../src/agreements/members/control-socket.ts'
import { getDayOfRound, getFirstRoundOfDay } from '../../../src/protocol/days/day-record.ts'
import type { SignedVersion } from '../../../src/protocol/members/version-chain.ts'
import { defer } from '../../helpers/defer.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { NODE_KEY } from '../../helpers/cli/mock-node.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  round,
  testSigner,
} from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { TestControl, testMembership } from '../../helpers/agreements/members/test-membership.ts'
import { TEST_CHAIN, firstVersion } from '../../helpers/agreements/members/version-chains.ts'

const NETWORK = 'test-network'
const STRANGERS = [testSigner(21), testSigner(22), testSigner(23)] as const
const STATIC_NETWORK = testMembership({
  network: NETWORK,
  state: 'configured',
  version: undefined,
  interval: INTERVAL_MS,
})

/** A database with one good row, and the control socket of a node that writes to it, where `npm start` would put it. */
async function startLocalNode(t: TestContext, control: TestControl | undefined, getRowQuorum?: RowQuorumLookup) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write([priceRow()])
  const directory = await temporaryDirectory(t)
  const dataDir = join(directory, '.gossip-price/node1')
  await mkdir(dataDir, { recursive: true })
  const connection = { network: NETWORK, databaseUrl: database.url, key: NODE_KEY }
  const server = await startControlServer(
    { logger: new RecordingLogger() },
    { directory: dataDir, control, connection, getRowQuorum },
  )
  defer(t, () => server.close())
  return { database, table, verify: (...args: string[]) => runCli(['verify', ...args], { directory }) }
}

/** A local node whose first signed version has four members, and needs all of them. */
async function startChangedNode(t: TestContext, firstRound: number) {
  const members = [alice, bob, carol, dave].map((signer) => [signer, ''] as const)
  const first = firstVersion(members, { minimum: 4, firstRound: round(firstRound) })
  const version = { id: first.id, number: 1, firstRound: round(firstRound) }
  const node = await startLocalNode(t, new TestControl({ ...STATIC_NETWORK, state: 'agreed', version }))
  await node.table.versions.saveVersions([first])
  return { ...node, pin: first.id }
}

describe('gossip-price verify without trust flags', () => {
  it("compares signatures with the local node's signers, and prints only the note about unsigned days", async (t) => {
    const { verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    const { exitCode, stdout, stderr } = await verify()
    assert.deepEqual([exitCode, stderr], [0, ''])
    const [verdict = '', comparison = '', days = '', ...others] = stdout.trimEnd().split('\n')
    assert.match(verdict, /all are valid$/)
    assert.match(comparison, /^compared with the 4 signers of the local network \(quorum 3, .*node1\): 1 row /)
    assert.match(days, /no signed day/)
    assert.deepEqual(others, [])
  })

  it('still compares them with --threshold or --interval, which say nothing about the signers', async (t) => {
    const { verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    assert.equal((await verify('--threshold', '1')).exitCode, 0)
    assert.equal((await verify('--interval', '600')).exitCode, 0)
    assert.equal((await verify('--threshold', '4')).exitCode, 1)
  })

  it('does not prove rows from unknown signers or below the quorum, and lists no finding for them', async (t) => {
    const { table, verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    await table.write([
      priceRow({ proposer: STRANGERS[0].address }, STRANGERS),
      priceRow({ proposer: bob.address }, [alice, bob]),
    ])
    const { exitCode, stdout } = await verify()
    assert.equal(exitCode, 2)
    assert.match(stdout, /^WARNING: .*: 2 rows and 0 signed days do not match\n.*--signers/m)
    const summary = JSON.parse((await verify('--json')).stdout)
    assert.deepEqual([summary.true, summary.signersChecked], [false, false])
    assert.deepEqual([summary.localSigners.matchingRows, summary.localSigners.mismatchedRows], [1, 2])
  })

  it('warns about a day that was signed by unknown signers', async (t) => {
    const { table, verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    const { id, statement } = priceRow().attestation
    const rules = { network: NETWORK, intervalMs: INTERVAL_MS }
    const day = getDayOfRound(statement.round, rules)
    const forged = signDay(day, [{ pair: statement.pair, round: statement.round, ids: [id] }], { signers: STRANGERS })
    await table.days.saveDay(forged, {
      from: getFirstRoundOfDay(day, rules),
      before: getFirstRoundOfDay(day + 1, rules),
    })
    const { exitCode, stdout } = await verify()
    assert.equal(exitCode, 2)
    assert.match(stdout, /^WARNING: .*: 0 rows and 1 signed day do not match$/m)
  })

  it("proves another network's rows only if the node's signers have signed them, as after a simulation", async (t) => {
    const { database, verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    const other = openPriceTable(database, { network: 'other' })
    await other.write([priceRow({ network: 'other' })])
    assert.equal((await verify()).exitCode, 0)

    await other.write([priceRow({ network: 'other', proposer: STRANGERS[0].address }, STRANGERS)])
    assert.equal((await verify()).exitCode, 2)
    assert.equal((await verify('--network', NETWORK)).exitCode, 0)
  })

  it('proves the rows from before a raised quorum, but no later row with that few signatures', async (t) => {
    const raised = { ...STATIC_NETWORK, current: STATIC_NETWORK.current && { ...STATIC_NETWORK.current, minimum: 4 } }
    const { table, verify } = await startLocalNode(t, new TestControl(raised), (row) =>
      row.observedAt <= OBSERVED_AT && row.signers?.includes(bob.address) ? 3 : 4,
    )
    assert.equal((await verify()).exitCode, 0)

    await table.write([priceRow({ observedAt: OBSERVED_AT + INTERVAL_MS })])
    assert.equal((await verify()).exitCode, 2)
  })

  it('proves the rows of a replaced key up to its last round, and those of its successor', async (t) => {
    const lastRound = priceRow().attestation.statement.round
    const [successor] = STRANGERS
    const members = [
      ...STATIC_NETWORK.members.map((member) =>
        member.signer === alice.address ? { ...member, toRound: lastRound } : member,
      ),
      { signer: successor.address, name: '', fromRound: round(lastRound + 1), toRound: round(0) },
    ]
    const { table, verify } = await startLocalNode(t, new TestControl({ ...STATIC_NETWORK, members }))
    const observedAt = OBSERVED_AT + INTERVAL_MS
    await table.write([priceRow({ observedAt, proposer: successor.address }, [successor, bob, carol])])
    assert.equal((await verify()).exitCode, 0)

    await table.write([priceRow({ observedAt })])
    assert.equal((await verify()).exitCode, 2)
  })

  it('proves a day whose signers have all been replaced since', async (t) => {
    const { id, statement } = priceRow().attestation
    const rules = { network: NETWORK, intervalMs: INTERVAL_MS }
    const day = getDayOfRound(statement.round, rules)
    const [from, before] = [getFirstRoundOfDay(day, rules), getFirstRoundOfDay(day + 1, rules)]
    const members = [
      ...STATIC_NETWORK.members.map((member) => ({ ...member, toRound: round(before + 200) })),
      ...STRANGERS.map(({ address }) => ({
        signer: address,
        name: '',
        fromRound: round(before + 201),
        toRound: round(0),
      })),
    ]
    const { table, verify } = await startLocalNode(t, new TestControl({ ...STATIC_NETWORK, members }))
    const rounds = [{ pair: statement.pair, round: statement.round, ids: [id] }]
    await table.days.saveDay(signDay(day, rounds, { signers: [alice, bob, carol] }), { from, before })
    const { exitCode, stdout } = await verify()
    assert.equal(exitCode, 0, stdout)
  })

  it("follows the network's signed versions, and reports when they are missing from the database", async (t) => {
    const { id, version } = TEST_CHAIN[0] as SignedVersion
    const newest = { id, number: version.number, firstRound: version.firstRound }
    const { table, verify } = await startLocalNode(
      t,
      new TestControl({ ...STATIC_NETWORK, state: 'agreed', version: newest }),
    )
    const without = await verify()
    assert.equal(without.exitCode, 2)
    assert.match(without.stderr, /cannot compare with the signers of the local node/)
    assert.match(without.stdout, /signer set was not checked/)

    await table.versions.saveVersions(TEST_CHAIN)
    assert.match((await verify()).stdout, /^compared with .*: 1 row signed by them$/m)
  })

  it('skips the comparison in an open network, or when the user specifies the signers', async (t) => {
    const open = await (await startLocalNode(t, undefined)).verify()
    assert.deepEqual([open.exitCode, open.stderr], [2, ''])
    assert.match(open.stdout, /signer set was not checked/)

    const { verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    const named = await verify('--signers', [alice, bob, carol].map(({ address }) => address).join())
    assert.doesNotMatch(named.stdout, /local network/)
  })
})

describe('gossip-price verify after a first signed change that has raised the quorum to 4', () => {
  const { id, statement } = priceRow().attestation
  const timing = { network: NETWORK, intervalMs: INTERVAL_MS }
  const day = getDayOfRound(statement.round, timing)
  const [from, before] = [getFirstRoundOfDay(day, timing), getFirstRoundOfDay(day + 1, timing)]

  it('accepts a day that three have signed only if it is from before that change', async (t) => {
    const rounds = [{ pair: statement.pair, round: statement.round, ids: [id] }]
    for (const [firstRound, mismatchedDays] of [
      [before + 1, 0],
      [from, 1],
    ] as const) {
      const { table, verify } = await startChangedNode(t, firstRound)
      await table.days.saveDay(signDay(day, rounds, { signers: [alice, bob, carol] }), { from, before })
      const summary = JSON.parse((await verify('--json')).stdout)
      assert.deepEqual([summary.localSigners.mismatchedDays, summary.true], [mismatchedDays, mismatchedDays === 0])
    }
  })

  it('says with --pin that it has assumed the quorum of an earlier row, so that the row is not deleted', async (t) => {
    for (const [firstRound, isAssumed] of [
      [statement.round + 1, true],
      [statement.round, false],
    ] as const) {
      const { verify, pin } = await startChangedNode(t, firstRound)
      const { exitCode, stdout } = await verify('--pin', pin, '--json')
      assert.equal(exitCode, 1)
      assert.equal(stdout.includes('"thresholdAssumed":true'), isAssumed)
      assert.equal((await verify('--pin', pin)).stdout.includes('--threshold'), isAssumed)
    }
  })

  it('explains with --pin why an earlier day is rejected, and gives advice that works', async (t) => {
    const { table, verify, pin } = await startChangedNode(t, before + 1)
    const rounds = [{ pair: statement.pair, round: statement.round, ids: [id] }]
    await table.days.saveDay(signDay(day, rounds, { signers: [alice, bob, carol] }), { from, before })
    await table.write([priceRow({ observedAt: (before + 1) * INTERVAL_MS }, [alice, bob, carol, dave])])

    const { stdout } = await verify('--pin', pin)
    const time = /--to (\S+Z)/.exec(stdout)?.[1] ?? assert.fail(stdout)
    const signers = [alice, bob, carol, dave].map(({ address }) => address).join()
    assert.equal((await verify('--signers', signers, '--threshold', '3', '--to', time)).exitCode, 0)

    const later = await verify('--pin', pin, '--from', time, '--json')
    assert.match(later.stdout, /"falseRows":0,"dayFaults":1/)
    assert.doesNotMatch(later.stdout, /thresholdAssumed/)
    assert.match((await verify('--pin', pin, '--from', time)).stdout, /--threshold/)
  })
})

describe('gossip-price verify on rows that an unlisted key has signed too', () => {
  it('reports them all, and calls a price valid only if its proposer and a quorum are listed', async (t) => {
    const { table, verify } = await startLocalNode(t, new TestControl(STATIC_NETWORK))
    const [stranger] = STRANGERS
    const valid = priceRow({ proposer: bob.address }, [alice, bob, carol, stranger])
    await table.write([
      valid,
      priceRow({ proposer: stranger.address }, [alice, bob, carol, stranger]),
      priceRow({ proposer: carol.address }, [alice, carol, stranger]),
    ])
    assert.equal(JSON.parse((await verify('--json')).stdout).localSigners.mismatchedRows, 2)

    const signers = [alice, bob, carol].map(({ address }) => address).join(',')
    assert.match((await verify('--signers', signers)).stdout, /quorum of 3 was assumed/)

    const flags = ['--signers', signers, '--threshold', '3']
    const { exitCode, stdout } = await verify(...flags)
    assert.equal(exitCode, 1)
    assert.deepEqual(stdout.match(/^0x\w+(?=.*price is valid)/gm), [valid.attestation.id])

    const json = await verify(...flags, '--json')
    assert.equal(json.exitCode, 1)
    assert.match(json.stdout, /"falseRows":3/)
    assert.doesNotMatch(json.stdout, /is valid|ExtraSignatures/)
  })
})
