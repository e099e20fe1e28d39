import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { describe, it } from 'node:test'
import { QuestionError } from '../../../../../src/addons/payments/mapping/questions.ts'
import {
  readOutcomes,
  readQuestions,
  readTable,
  saveMapping,
} from '../../../../helpers/addons/payments/payment-tables.ts'

const createHash = (index: number): string => hash('sha256', String(index))
const complete = (index: number): string => `COMPLETE: ${createHash(index)}`

/** The amounts are 0.1, 0.2 and so on. */
function createTable(...statuses: readonly string[]): string {
  return ['Date,Currency,Amount,Status', ...statuses.map((status, index) => `@1,ETH,0.${index + 1},${status}`)].join(
    '\n',
  )
}

async function readChoices(...statuses: readonly string[]): Promise<readonly string[]> {
  return (await readQuestions(createTable(...statuses))).flatMap(({ answers }) => answers)
}

describe('values that differ only in an identifier', () => {
  const table = createTable(complete(1), complete(2), 'PENDING')

  it('are one value in questions and options', async () => {
    const others = [`Complete (0x${createHash(2).toUpperCase()})`, 'complete #123e4567-e89b-42d3-a456-426614174000']
    assert.deepEqual(await readChoices(complete(1), ...others, 'PENDING'), ['complete', 'pending'])
    assert.equal(await readOutcomes(table, { types: 'complete' }), '0.1, 0.2, no-payment')
    assert.equal(
      await readOutcomes(table, { treat: ['status:complete=out', 'pending=skip'] }),
      '-0.1, -0.2, no-payment',
    )
  })

  it("are saved as one, so that next month's identifiers cause no question", async () => {
    const mapping = await saveMapping(table, { types: 'complete' })
    assert.equal(await readOutcomes(createTable(complete(3), 'PENDING'), { mapping }), '0.1, no-payment')
  })

  it('can still be selected in full, also as an exception to their group', async () => {
    assert.equal(await readOutcomes(table, { types: complete(2) }), 'no-payment, 0.2, no-payment')
    assert.equal(await readOutcomes(table, { types: `status:${complete(1)}` }), '0.1, no-payment, no-payment')
    assert.equal(await readOutcomes(table, { types: 'complete', sent: complete(1) }), '-0.1, 0.2, no-payment')
    assert.equal(
      await readOutcomes(table, { types: 'complete', treat: [`${complete(1)}=skip`] }),
      'no-payment, 0.2, no-payment',
    )
  })

  it('keep their treatments in a mapping that lists them in full, also when a new row is answered', async () => {
    const saved = JSON.parse(await saveMapping(table, { types: 'complete' }))
    saved.tables[0].types = [
      { column: 'Status', values: { [complete(1)]: 'out', [complete(2)]: 'skip', pending: 'skip' } },
    ]
    const mapping = JSON.stringify(saved)
    assert.equal(await readOutcomes(table, { mapping }), '-0.1, no-payment, no-payment')
    const longer = createTable(complete(1), complete(2), complete(3))
    assert.equal(await readOutcomes(longer, { mapping, treat: ['complete=in'] }), '-0.1, no-payment, 0.3')
    const [file] = await readTable(table, { mapping, treat: ['complete=in'] })
    assert.match(file?.sheets[0]?.cautions.join() ?? '', /--treat/)
  })

  it("keep their group's saved direction when one of them is selected in full", async () => {
    const mapping = await saveMapping(table, { types: 'complete', sent: 'complete' })
    assert.equal(await readOutcomes(table, { mapping, types: complete(2) }), 'no-payment, -0.2, no-payment')
  })

  it('stay apart from the same value without an identifier', async () => {
    const statuses = ['COMPLETE', complete(1), complete(2)]
    assert.deepEqual(await readChoices(...statuses), ['complete', 'complete with id'])
    const mapping = await saveMapping(createTable(...statuses), { types: 'complete' })
    assert.equal(await readOutcomes(createTable(...statuses), { mapping }), '0.1, no-payment, no-payment')
    assert.equal(await readOutcomes(createTable(complete(3)), { mapping }), 'no-payment')
  })

  it('are still counted if they are fees or transfers, as in release 1.4', async () => {
    assert.equal(
      await readOutcomes(createTable('Deposit', `Fee: ${createHash(1)}`), { treat: ['fee=out'] }),
      '0.1, -0.2',
    )
    const transfers = `Date,Type,Received ETH,Sent ETH\n@1,Transfer: ${createHash(1)},0.3,0.1`
    assert.equal(await readOutcomes(transfers, { types: 'transfer' }), 'refused')
  })

  it('cause a question about a doubtful word, however many rows have it', async () => {
    for (const word of ['debit:', 'dr', 'sold', 'open', 'new']) {
      const values = [1, 2].map((index) => `${word} ${createHash(index)}`)
      for (const text of [createTable(...values.slice(1)), createTable(...values)]) {
        assert.equal((await readQuestions(text.replace('Status', 'Type'))).length, 1)
      }
    }
  })

  it('are sent or skipped if their word clearly says so, unless they are passed in full', async () => {
    for (const [word, outcome] of Object.entries({ out: '-0.1', fail: 'no-payment' })) {
      const value = `${word}: ${createHash(1)}`
      assert.equal(await readOutcomes(createTable(value)), outcome)
      assert.equal(await readOutcomes(createTable(value), { types: value }), '0.1')
    }
  })

  it('keep the meaning that they have with their identifier', async () => {
    const id = createHash(1)
    assert.equal(await readOutcomes(createTable(`Sent in ${id}`), { types: 'sent in with id' }), '-0.1')
    assert.equal(
      await readOutcomes(`Date,ETH,Status,Type\n@1,0.1,Confirmed in ${id},Withdrawal`, {
        types: 'confirmed in with id',
      }),
      '-0.1',
    )
    assert.equal(await readOutcomes(createTable(`Error: ${id}`, 'Error', 'OK')), 'no-payment, no-payment, 0.3')
    assert.equal(await readOutcomes(createTable(`None ${id}`), { types: 'none with id', sent: 'none' }), '0.1')
  })

  it("are not selected by another column's full value", async () => {
    const rows = ['Deposit', 'Reward'].map((word, index) => `@1,0.${index + 1},Deposit,${word} ${createHash(index)}`)
    assert.equal(await readOutcomes(['Date,ETH,Type,Details', ...rows].join('\n'), { types: 'deposit' }), '0.1, 0.2')
  })

  it('are never addresses', async () => {
    const formats = [
      (id: string) => `COMPLETE: 0x${id.slice(0, 40)}`,
      (id: string) => `COMPLETE: bc1q${id.slice(0, 38)}`,
      (id: string) => `moved to: 0x${id}`,
      (id: string) => `0x${id}`,
    ]
    for (const format of formats)
      assert.equal((await readChoices(format(createHash(1)), format(createHash(2)))).length, 2)
  })
})

describe('the questions about hundreds of different values', () => {
  const statuses = Array.from({ length: 300 }, (_, index) => `moved to 0x${createHash(index).slice(0, 40)}`)

  it('fit on a screen', async () => {
    const mapping = await saveMapping(createTable('complete'))
    const allQuestions = [
      await readQuestions(createTable(...statuses)),
      await readQuestions(createTable(...statuses), { mapping }),
      await readQuestions(createTable('a', 'b'), { types: statuses.join() }),
      await readQuestions(createTable('x'.repeat(5_000), 'y')),
      await readQuestions(createTable('x'.repeat(5_000)), { mapping }),
    ]
    for (const questions of allQuestions) {
      const { message } = new QuestionError(questions)
      assert.ok(message.length < 80 * 22, message)
      assert.match(message, /--save-mapping/)
    }
  })
})
