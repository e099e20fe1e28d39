import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { writeNetwork } from '../../src/agreements/members/saved-network.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { createSavedNetwork } from '../helpers/agreements/members/half-signed.ts'
import { firstVersion } from '../helpers/agreements/members/version-chains.ts'
import { PATIENCE, step, verifyTables, waitUntilFinal } from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../helpers/defer.ts'
import { type TestSigner, alice, bob, carol, dave } from '../helpers/protocol/statements.ts'
import { until } from '../helpers/until.ts'

/** Long enough for a node that was suspended to reconnect while its first proposal can still be signed. */
const INTERVAL_MS = 20_000
const KEYS: Record<string, TestSigner> = { oslo: alice, lima: bob, pune: carol, rome: dave }
const FIRST = firstVersion(
  Object.entries(KEYS).map(([name, key]) => [key, name]),
  { interval: INTERVAL_MS, quietPeriod: 5_000 },
)

const getRound = () => Math.floor(Date.now() / INTERVAL_MS)

function start(machine: MemberMachine) {
  const { privateKey } = KEYS[machine.name] ?? assert.fail()
  return machine.start(['node'], { GP_PRIVATEKEY: toHex(privateKey.reveal()) })
}

async function waitForPrice(machine: MemberMachine, fromRound: number): Promise<number> {
  await machine.process.printed(/committed /)
  const select = 'SELECT round::int FROM prices WHERE round >= $1 AND signer_count = 4 ORDER BY round LIMIT 1'
  const find = async () => (await machine.query<{ round: number }>(select, [fromRound]))[0]
  return (await until(find, `${machine.name} has a price that all members have signed`, PATIENCE)).round
}

describe('a member that is suspended while the others raise the quorum', { timeout: 3_600_000 }, () => {
  it('makes no price final that the others do not have', async (t) => {
    const source = await startCoinbaseMock()
    defer(t, () => source.close())
    const addresses: string[] = []

    const create = (name: string) => MemberMachine.create(t, { name, program: THIS_VERSION, priceUrl: source.url })
    const [oslo, lima, pune, rome] = await Promise.all([create('oslo'), create('lima'), create('pune'), create('rome')])
    const machines = [oslo, lima, pune, rome]
    let changeRound = 0

    await step(t, 'four members sign prices', async () => {
      for (const machine of machines) {
        await writeNetwork(machine.dataDir, createSavedNetwork(FIRST, addresses))
        const [listening] = await start(machine).printed(/listening on (\S+\/p2p\/\w+)/)
        addresses.push(listening?.[1] ?? assert.fail())
      }
      for (const machine of machines) await waitForPrice(machine, 0)
    })

    await step(t, 'three raise the quorum to four, and one of them stops', async () => {
      const suspended = rome.process
      suspended.send('SIGSTOP')
      defer(t, () => suspended.send('SIGCONT'))
      for (const machine of [oslo, lima, pune]) await machine.run(['network', 'change', '--minimum', '4', '--force'])
      for (const machine of [oslo, lima, pune]) {
        const findChange = async () => {
          const { version } = await machine.getMembership()
          return version?.id === FIRST.id ? undefined : version
        }
        changeRound = (await until(findChange, `${machine.name} has the change`, PATIENCE)).firstRound
      }
      await pune.stop()
    })

    await step(t, 'the fourth continues, and stores no row with three signatures', async () => {
      const returnRound = Math.max(changeRound, getRound()) + 1
      await until(() => getRound() >= returnRound, 'the change has begun', PATIENCE)
      rome.process.send('SIGCONT')
      // With three members online, the new quorum can sign no price, and no round can become final.
      await until(() => getRound() >= returnRound + 3, 'the first round has stopped collecting signatures', PATIENCE)
      assert.deepEqual(await rome.query('SELECT round, signer_count FROM prices WHERE round >= $1', [changeRound]), [])
    })

    await step(t, 'once all members are back, their databases have the same final prices', async () => {
      start(pune)
      const round = await waitForPrice(pune, getRound())
      const select = 'SELECT round, price FROM price_rounds WHERE round <= $1 ORDER BY round'
      for (const machine of machines) await waitUntilFinal(machine, round)
      const expected = await oslo.query(select, [round])
      for (const machine of machines) assert.deepEqual(await machine.query(select, [round]), expected)
      await verifyTables(machines, [THIS_VERSION])
      for (const machine of machines) await machine.stop()
    })
  })
})
