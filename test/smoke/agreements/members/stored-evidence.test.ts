import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlClient } from '../../../../src/agreements/members/control-socket.ts'
import { hasSignedPrice } from '../../../../src/db/verify/signed-prices.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { openTroubledNetwork } from '../../../helpers/node/troubled-network.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  round,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const FOUNDERS = [alice, bob, carol, dave]
const FIRST = firstVersion(FOUNDERS.map((signer) => [signer, '']))
const PRICE_ROUND = getRoundAt(OBSERVED_AT, INTERVAL_MS)
const newcomer = testSigner(9)

describe('stored prices', () => {
  it('show who has signed in a range of rounds, whatever other rows claim', async (t) => {
    const table = openPriceTable(await createTestDatabase(t))
    const later = priceRow({ observedAt: OBSERVED_AT + 3_000 * INTERVAL_MS }, [alice, bob])
    const junk = later.attestation.signatures.get(bob.address) ?? assert.fail()
    const signatures = new Map(later.attestation.signatures).set(carol.address, junk).set(dave.address, junk)
    await table.write([
      priceRow({}, [alice, bob, carol]),
      { ...later, attestation: { ...later.attestation, signatures } },
    ])

    for (const [{ address }, from, before, hasSigned] of [
      [bob, 1, 9_000, true],
      [carol, 0, 9_000, true],
      [carol, 1, 9_000, false],
      [carol, -9, 0, false],
      [dave, 0, 9_000, false],
    ] as const) {
      const rounds = { from: round(PRICE_ROUND + from), before: round(PRICE_ROUND + before) }
      assert.equal(await hasSignedPrice({ curve: testCurve, table }, address, rounds), hasSigned)
    }
  })

  it('keep two members and a retired key from backdating a change', async (t) => {
    const database = await createTestDatabase(t)
    const network = await openTroubledNetwork(t, {
      databaseUrl: database.url,
      signers: FOUNDERS,
      quorum: 3,
      stepMs: 100,
    })
    await openPriceTable(database).write([priceRow({}, [alice, bob, carol])])
    const members = [bob, carol, dave, newcomer].map(({ address }) => ({ signer: address, name: '' }))
    const genuine = nextVersion(FIRST, { members, firstRound: PRICE_ROUND + 1 }, [alice, bob, carol])
    const backdated = nextVersion(FIRST, { members, firstRound: PRICE_ROUND }, [alice, bob, carol])
    await network.saveNetwork('dave', { ...createSavedNetwork(FIRST), chain: [FIRST, genuine] })
    await network.saveNetwork('bob', { ...createSavedNetwork(FIRST), chain: [FIRST, backdated] })

    const { logger } = await network.startNode('dave', dave)
    await network.startNode('bob', bob)
    await network.until(
      () => logger.lines.some(({ facts }) => facts['version'] === backdated.id),
      'dave has the repeat',
    )
    assert.equal((await createControlClient(network.getDataDir('dave')).getMembership()).version?.id, genuine.id)
  })
})

describe("a stranger's stored version", () => {
  it('stays out of receipts, and is reported', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    const forged = firstVersion([[newcomer, 'oslo']], { minimum: 1, number: 2 })
    const row = priceRow({}, [alice, bob, carol])
    await table.write([row])
    await table.versions.saveVersions([FIRST, forged])
    const options = { directory: await temporaryDirectory(t), env: { GP_DATABASEURL: database.url } }

    const receipt = await runCli(['prove', row.attestation.id, '--html'], options)
    assert.match(receipt.stderr, /network_versions/)
    const verdict = await runCli(['verify', receipt.stdout.trim(), '--pin', FIRST.id], { ...options, env: {} })
    assert.equal(verdict.exitCode, 0, verdict.stdout)
    const { exitCode, stdout } = await runCli(['verify', '--pin', FIRST.id, '--json'], options)
    assert.deepEqual([exitCode, JSON.parse(stdout).otherVersions], [0, [forged.id]])
  })
})
