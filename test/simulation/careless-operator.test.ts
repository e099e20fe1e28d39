import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VARIABLES } from '../../src/config/variables.ts'
import { sortRoundStatements } from '../../src/protocol/median-statement.ts'
import { CarelessOperator, VALUES_BY_VARIABLE } from '../helpers/node/careless-operator.ts'
import { OperatedNetwork, ROUNDS_PER_DAY } from '../helpers/node/operated-network.ts'

/** Set OPERATOR_SEEDS to run another range, for example `1-100`. */
const [FIRST_SEED = 1, LAST_SEED = FIRST_SEED] = (process.env['OPERATOR_SEEDS'] ?? '1-3').split('-').map(Number)
/** More than the eight days after which a record can make another one void. */
const CARELESS_DAYS = 12

/** Returns the ids that must be served. A round with prices from two sources counts only one of them. */
function listExpectedIds({ honestRows }: OperatedNetwork): readonly string[] {
  const rows = honestRows
    .map(({ attestation }) => attestation)
    .filter(({ statement }) => statement.network === 'test-network')
  const rounds = Map.groupBy(rows, ({ statement }) => `${statement.pair} ${statement.round}`)
  return [...rounds.values()].flatMap((roundRows) => sortRoundStatements(roundRows).map(({ id }) => id))
}

async function checkHistory(network: OperatedNetwork, operator: CarelessOperator, carelessDays: readonly number[]) {
  const { database } = network
  const served = await database.query<{ id: string }>("SELECT id FROM undisputed_prices WHERE network = 'test-network'")
  assert.deepEqual(served.map(({ id }) => id).toSorted(), listExpectedIds(network).toSorted())

  const records = JSON.stringify(await database.query('SELECT rounds FROM signed_days'))
  assert.deepEqual(
    [...operator.foreignIds].filter((id) => records.includes(id)),
    [],
    'no day contains a foreign row',
  )

  for (const node of network.nodes.values()) {
    const signedDays = new Set<number>(node.days.getSignedDays().map(({ record }) => record.day))
    assert.deepEqual(
      carelessDays.filter((day) => !signedDays.has(day)),
      [],
      'all days are signed',
    )
    assert.deepEqual([node.days.getVoidDays(), node.days.getProblem()], [[], undefined], 'no record is void or ignored')

    const invalidRows = await node.audit()
    const accused = invalidRows.filter(({ row }) => !operator.foreignIds.has(row.id ?? ''))
    assert.deepEqual(accused, [], 'no honest row is reported')
    assert.equal(invalidRows.length, operator.foreignIds.size, 'all foreign rows are reported')
  }
}

describe('a careless operator', () => {
  it('knows every network variable', () => {
    const networkVariables = Object.values(VARIABLES).filter(({ section }) => section === 'network')
    assert.deepEqual(Object.keys(VALUES_BY_VARIABLE).toSorted(), networkVariables.map(({ name }) => name).toSorted())
  })

  for (let seed = FIRST_SEED; seed <= LAST_SEED; seed++) {
    it(`cannot damage the history with seed ${seed}`, async (t) => {
      const network = await OperatedNetwork.open(t)
      const operator = new CarelessOperator(network, seed)
      const firstDay = network.round / ROUNDS_PER_DAY
      try {
        await operator.restartAll()
        await network.runRound()
        while (network.round < (firstDay + CARELESS_DAYS) * ROUNDS_PER_DAY) await operator.act()
        const dayCount = Math.ceil(network.round / ROUNDS_PER_DAY) - firstDay

        await operator.restartAll()
        await network.runDays(2)
        await checkHistory(
          network,
          operator,
          Array.from({ length: dayCount }, (_, index) => firstDay + index),
        )
      } catch (error) {
        for (const line of operator.log) t.diagnostic(line)
        throw error
      }
    })
  }
})
