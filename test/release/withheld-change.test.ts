import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { writeNetwork } from '../../src/agreements/members/saved-network.ts'
import { shortenId } from '../../src/lib/text.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { getChangeId } from '../../src/protocol/members/network-version.ts'
import { createSavedNetwork, signAsLeader } from '../helpers/agreements/members/half-signed.ts'
import { firstVersion, signVersion } from '../helpers/agreements/members/version-chains.ts'
import {
  INTERVAL_MS,
  PATIENCE,
  change,
  expectPricesFromAll,
  join,
  step,
  verifyTables,
} from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION, buildRelease } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { defer } from '../helpers/defer.ts'
import { type TestSigner, alice, bob, carol, dave } from '../helpers/protocol/statements.ts'
import { until } from '../helpers/until.ts'

/** The last release that neither pauses nor helps. Its node plays the member that withholds its signature. */
const UNPAUSED_RELEASE = '1.12.0'
const KEYS: Record<string, TestSigner> = { oslo: alice, lima: bob, pune: carol, rome: dave }
const FIRST = firstVersion(
  Object.entries(KEYS).map(([name, key]) => [key, name]),
  { interval: INTERVAL_MS, quietPeriod: 1_000 },
)

const getRound = () => Math.floor(Date.now() / INTERVAL_MS)

async function openNetwork(t: TestContext) {
  const source = await startCoinbaseMock()
  defer(t, () => source.close())
  const addresses = new Set<string>()
  return {
    create: async (name: string, program = THIS_VERSION) =>
      MemberMachine.create(t, {
        name,
        program,
        priceUrl: source.url,
        databaseUrl: (await createTestDatabase(t, { migrated: program === THIS_VERSION })).url,
      }),
    start: async (machine: MemberMachine, saved = {}) => {
      await writeNetwork(machine.dataDir, { ...createSavedNetwork(FIRST, [...addresses]), ...saved })
      const { privateKey } = KEYS[machine.name] ?? assert.fail()
      const node = machine.start(['node'], { GP_PRIVATEKEY: toHex(privateKey.reveal()) })
      const [listening] = await node.printed(/listening on (\S+\/p2p\/\w+)/)
      addresses.add(listening?.[1] ?? assert.fail())
    },
  }
}

describe('a withheld change', { timeout: 3_600_000 }, () => {
  it('invalidates no price, and honest changes work beside a released node and without it', async (t) => {
    const release = await buildRelease(UNPAUSED_RELEASE)
    const { create, start } = await openNetwork(t)
    const [oslo, lima, pune, kyoto] = [
      await create('oslo'),
      await create('lima'),
      await create('pune'),
      await create('kyoto'),
    ]
    const rome = await create('rome', release)
    const honest = [oslo, lima, pune]
    const decisions = signAsLeader(FIRST, { source: 'kraken', firstRound: getRound() }, [alice, bob, dave])
    const withheld = signVersion(decisions.signed, [alice, bob, dave])

    await step(t, 'the two nodes that have signed a change of source pause, and explain that', async () => {
      await start(oslo, { decisions })
      await start(lima, { decisions })
      await start(rome)
      const pausedRound = getRound() + 1
      await until(() => getRound() > pausedRound, 'a whole round has passed', PATIENCE)
      const explainsPause = async () => {
        const explanation = (await oslo.run(['why', `${getRound() - 1}`])).replaceAll(/\s+/g, ' ')
        return /lima.{0,20} had paused/.test(explanation) && explanation
      }
      const explanation = await until(explainsPause, "lima's refusal is explained", PATIENCE)
      assert.ok(explanation.includes(`members approve ${shortenId(getChangeId(decisions.change))}`))
      assert.deepEqual(await rome.query('SELECT FROM prices'), [])
    })

    await step(t, 'the fourth node completes the change without its operator', async () => {
      await start(pune)
      await expectPricesFromAll([...honest, rome])
    })

    await step(t, 'all rows stay valid when the withheld version appears', async () => {
      await rome.stop()
      await start(rome, { chain: [FIRST, withheld] })
      await expectPricesFromAll([...honest, rome])
      await verifyTables(honest, [THIS_VERSION, release])
      assert.deepEqual(await oslo.query('SELECT DISTINCT source FROM prices'), [{ source: 'kraken' }])
    })

    await step(t, 'the members add a node, with a warning about the released one', async () => {
      await join(oslo, [kyoto])
      const { warnings } = JSON.parse(await oslo.run(['members', 'add', 'kyoto', '--json']))
      assert.match(warnings.join(), /rome/)
      await change(['members', 'add', 'kyoto'], [lima, rome], [...honest, rome, kyoto])
      await expectPricesFromAll([...honest, rome, kyoto])
    })

    await step(t, 'they remove the released node, and change the source again', async () => {
      const members = [...honest, kyoto]
      await rome.stop()
      await change(['members', 'remove', 'rome'], members, members)
      await change(['network', 'change', '--source', 'coinbase'], honest, members)
      await expectPricesFromAll(members)
      await verifyTables(members, [THIS_VERSION, release])
      for (const machine of members) await machine.stop()
    })
  })
})
