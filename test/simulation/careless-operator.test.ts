import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VARIABLES } from '../../src/config/variables.ts'
import { type DayNumber, getDaySigners, getFirstRoundOfDay } from '../../src/protocol/days/day-record.ts'
import { sortRoundStatements } from '../../src/protocol/median-statement.ts'
import type { Attestation } from '../../src/protocol/statement.ts'
import { CarelessOperator, VALUES_BY_VARIABLE } from '../helpers/node/careless-operator.ts'
import { OperatedNetwork, ROUNDS_PER_DAY } from '../helpers/node/operated-network.ts'
import type { OperatedNode } from '../helpers/node/operated-node.ts'

/** Set OPERATOR_SEEDS to run another range, for example `1-100`. */
const [FIRST_SEED = 1, LAST_SEED = FIRST_SEED] = (process.env['OPERATOR_SEEDS'] ?? '1-3').split('-').map(Number)
/** More than the eight days after which a record can make another one void. */
const CARELESS_DAYS = 12
/** More than the three days for which a node can wait for a backup. */
const CALM_DAYS = 5

const getDay = (round: number): number => Math.floor(round / ROUNDS_PER_DAY)

/** Returns the rows that must be served. A round with prices from two sources counts only one of them. */
function listExpectedRows({ honestRows }: OperatedNetwork, { deletedIds }: CarelessOperator) {
  const rows = honestRows
    .map(({ attestation }) => attestation)
    .filter(({ id, statement }) => statement.network === 'test-network' && !deletedIds.has(id))
  const rounds = Map.groupBy(rows, ({ statement }) => `${statement.pair} ${statement.round}`)
  return [...rounds.values()].flatMap((roundRows) => sortRoundStatements(roundRows))
}

/** Whether enough of a day's signers still have their keys, and know what those have signed. */
function canBeSigned({ nodes }: OperatedNetwork, { settings }: OperatedNode, day: DayNumber): boolean {
  const { isSigner, requiredSignatures } = getDaySigners(day, settings)
  const ableNodes = [...nodes.values()].filter(({ key, days }) => isSigner(key.address) && days.canSign(day))
  return ableNodes.length >= requiredSignatures
}

async function checkNode(network: OperatedNetwork, operator: CarelessOperator, node: OperatedNode, lastDay: number) {
  const database = network.getDatabase(node.key)
  const signedDays = new Set<number>(node.days.getSignedDays().map(({ record }) => record.day))
  const isExcused = (day: number) => operator.neglectedDays.has(day) || day < operator.firstConfirmedDay
  // A limit in docs/held-days.md: nodes whose databases don't have a row can sign its day, if they don't need any of its signers.
  const isUnknownToOthers = ({ statement, signatures }: Attestation) =>
    operator.hasSeparateDatabases &&
    signatures.size <
      node.settings.signers.getSizeAt(getFirstRoundOfDay(getDay(statement.round) + 1, node.settings)) / 3
  const expectedRows = listExpectedRows(network, operator).filter((row) => !isUnknownToOthers(row))

  const served = new Set(await network.readServedIds(database))
  const lostRows = expectedRows
    .filter(({ id, statement }) => signedDays.has(getDay(statement.round)) && !served.has(id))
    .map(({ statement: { round, pair, proposer }, signatures }) => `${round} ${pair} ${proposer} ${signatures.size}`)
  assert.deepEqual(lostRows, [], 'no signed day hides a price')

  const records = JSON.stringify(await database.query('SELECT rounds FROM signed_days'))
  const signedForeignIds = [...operator.foreignIds].filter((id) => records.includes(id))
  assert.deepEqual(signedForeignIds, [], 'no day contains a foreign row')

  const firstDay = getDay(expectedRows[0]?.statement.round ?? 0)
  const unsignedDays = Array.from({ length: lastDay - firstDay + 1 }, (_, index) => (firstDay + index) as DayNumber)
    .filter((day) => !signedDays.has(day) && !isExcused(day))
    .filter((day) => canBeSigned(network, node, day))
  assert.deepEqual(unsignedDays, [], 'every day that can be signed is signed')
  const voidDays = node.days.getVoidDays().filter((day) => !isExcused(day))
  assert.deepEqual([voidDays, node.days.getProblem()], [[], undefined], 'no record is void or ignored')

  const reportedIds = new Set((await node.audit()).map(({ row }) => row.id))
  const accusedRounds = expectedRows.filter(({ id }) => reportedIds.has(id)).map(({ statement }) => statement.round)
  assert.deepEqual(accusedRounds, [], 'no honest row is reported')
  if (database === network.database) {
    const unreported = [...operator.foreignIds].filter((id) => !operator.deletedIds.has(id) && !reportedIds.has(id))
    assert.deepEqual(unreported, [], 'all foreign rows are reported')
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
        await operator.setUp()
        while (getDay(network.round) < firstDay + CARELESS_DAYS) await operator.act()
        const lastDay = getDay(network.round)

        await operator.releaseHeldDays()
        await network.runDays(CALM_DAYS)
        for (const node of network.nodes.values()) await checkNode(network, operator, node, lastDay)
      } catch (error) {
        for (const line of [...operator.log, String(error)]) t.diagnostic(line)
        throw error
      }
    })
  }
})
