import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sumDecimals } from '../../../../../src/addons/payments/cells/money.ts'
import { type Answers, QuestionError } from '../../../../../src/addons/payments/mapping/questions.ts'
import { readPaymentFiles } from '../../../../../src/addons/payments/read-files.ts'
import {
  readOutcomes,
  readQuestions,
  readTable,
  readTables,
  saveMapping,
} from '../../../../helpers/addons/payments/payment-tables.ts'

/** A table with the amounts 1, 2, 3 and so on, and one more column. */
const createTable = (header: string, ...cells: readonly string[]) =>
  [`Date;ETH;${header}`, ...cells.map((cell, index) => `@${(index % 9) + 1};${index + 1};${cell}`)].join('\n')

/** Returns the keys of each column's values, in the order in which the question shows them. */
async function listUnread(table: string, options?: Parameters<typeof readQuestions>[1]) {
  const [question, ...others] = await readQuestions(table, options)
  assert.deepEqual([question?.option, others], ['ignore', []])
  return question?.unreadColumns?.map(({ values }) => values.flatMap(({ keys }) => keys).join(' | '))
}

async function listCautions(table: string, options?: Parameters<typeof readTable>[1]) {
  return (await readTable(table, options))
    .flatMap(({ sheets }) => sheets.flatMap(({ cautions }) => cautions))
    .join('\n')
}

/** Reads a table with a mapping that has one type column, and no field `ignore`. */
function listCautionsOfOldMapping(header: string, cells: readonly string[], type: object) {
  const table = { time: 'Date', amounts: [{ column: 'ETH' }], types: [{ column: header, ...type }] }
  return listCautions(createTable(header, ...cells), { mapping: JSON.stringify({ version: 1, tables: [table] }) })
}

const DIRECTIONS = createTable('Sens', 'Entrée', 'Sortie', 'Entrée')

describe('an unread column', () => {
  it('raises one question with all such columns, which shows the rows and sum of each value, rarest first', async () => {
    const table = createTable('Sens;Lieu', 'Entrée;Nice', 'Sortie;Nice', 'Entrée;Metz')
    assert.deepEqual(await listUnread(table), ['sens:sortie | sens:entree', 'lieu:metz | lieu:nice'])
    await assert.rejects(readTable(table), {
      message: /"Sortie" \(row 3: 2 ETH\), "Entrée" \(rows 2 and 4: 4 ETH\)[^]*--ignore Sens,Lieu$/,
    })
    assert.deepEqual(await listUnread(table, { ignore: 'lieu' }), ['sens:sortie | sens:entree'])
    assert.equal(await readOutcomes(table, { ignore: 'Sens,D' }), '1, 2, 3')
  })

  it('raises no question if it differs only in numbers, dates and hashes, or in the names of customers', async () => {
    for (const cells of [
      ['Facture 17', 'Facture 180'],
      ['5 Nov 2026', '2026-12-01 10:00'],
      [`0x${'a'.repeat(64)}`, `0x${'1'.repeat(64)}`],
    ]) {
      assert.equal(await readOutcomes(createTable('Info', ...cells), { time: 'Date' }), '1, 2')
    }
    assert.equal(await readOutcomes('Date;ETH;EUR\n@1;1;2900\n@2;-2;-5800'), '1, -2')
    assert.equal(await readOutcomes(createTable('Kunde', 'Anne-Marie', 'Ben Roy')), '1, 2')
  })

  it('raises it for empty cells, zeros, codes, signs, remarks on names, and other headers above names', async () => {
    for (const [header = '', ...cells] of [
      ['Info', '17', ''],
      ['Info', '1', '0'],
      ['Info', '2900,00 €', '0,00 €'],
      ['Info', '100%', '0%'],
      ['Info', '3', '4', '3'],
      ['Tutar', '2900', '-5800'],
      ['Customer', 'Ada', 'Ben (no-show)'],
      ['Client', 'Anne-Marie', 'Ben - impayé'],
      ['Customer reply', 'Thanks', 'Never mind'],
    ]) {
      assert.equal(
        (await listUnread(createTable(header, ...cells), { amount: 'ETH' }))?.length,
        1,
        `${header}: ${cells.join()}`,
      )
    }
  })

  it('includes an amount or an asset with a remark in brackets', async () => {
    const amounts = 'Date;Amount\n@1;1 ETH\n@2;2 ETH (impayé)'
    assert.deepEqual(await listUnread(amounts), ['amount:# eth | amount:# eth (impaye)'])
    assert.equal(await readOutcomes(amounts, { treat: ['amount:# eth (impaye)=skip'] }), '1, no-payment')
    assert.equal(await readOutcomes(amounts, { ignore: 'Amount' }), '1, 2')
    assert.equal((await listUnread('Date;Amount;Asset\n@1;1;ETH\n@2;2;ETH (impayé)'))?.length, 1)

    assert.equal(await readOutcomes('Date;Amount\n@1;1 ETH\n@2;(2 ETH)'), '1, -2')
    assert.equal(await readOutcomes('Date;Amount;Asset\n@1;1;ETH\n@2;2;Ethereum (ETH)'), '1, 2')
  })

  it('includes the headings between payments, whose rows are named by number', async () => {
    const table = 'Date;ETH\n@1;1\nDépenses\n@2;2\n@3;3'
    assert.deepEqual(await listUnread(table), ['2 | 4 | 5'])
    assert.equal(await readOutcomes(table, { row: ['4=out', '5=out'] }), '1, no-amount, -2, -3')
    assert.equal(await readOutcomes(table, { ignore: 'headings' }), '1, no-amount, 2, 3')
  })

  it('is compared across tables, and only between the rows that count', async () => {
    const tables = [createTable('Sens', 'Entrée'), createTable('Sens', 'Sortie').replace('@1', '@2')]
    await assert.rejects(readTables(tables), { code: 'open-questions' })
    assert.equal(await readOutcomes(createTable('Status;Info', 'paid;a', 'failed;b')), '1, no-payment')
  })

  it('shows a rare and a repeated word among hundreds of remarks', async () => {
    const remarks = Array.from({ length: 400 }, (_, index) => `remarque ${String.fromCodePoint(0x4e00 + index)}`)
    const table = createTable('Note', ...remarks.with(200, 'refusé'), 'impayé', 'impayé')
    await assert.rejects(readTable(table, { unit: 'ETH' }), { message: /"refusé".*"impayé"/ })
  })

  it("doesn't pass a terminal's escape characters on, and can still be ignored", async () => {
    const table = createTable('In\x1b[2Jfo', 'a\x1b[31mb', 'c')
    const error = await readTable(table).catch((thrown: unknown) => thrown)
    assert.ok(error instanceof QuestionError && !error.message.includes('\x1b'))
    assert.equal(await readOutcomes(table, { ignore: error.questions[0]?.answers[0] }), '1, 2')
  })

  it('raises no question if the payments are not added up', async () => {
    const bytes = Buffer.from(DIRECTIONS.replace(/@(\d)/g, '2026-11-0$1T14:05:00Z'))
    const [file] = await readPaymentFiles([{ name: 'a.csv', bytes }], {
      base: 'ETH',
      nowMs: Date.UTC(2027),
      needsDirections: false,
    })
    assert.equal(file?.sheets[0]?.payments.length, 3)
  })
})

describe('naming a value of an unread column', () => {
  const cases: readonly (readonly [table: string, answers: Answers, outcomes: string])[] = [
    [DIRECTIONS, { sent: 'Sortie' }, '1, -2, 3'],
    [DIRECTIONS, { treat: ['sens:sortie=out'] }, '1, -2, 3'],
    [DIRECTIONS, { types: 'entrée' }, '1, no-payment, 3'],
    [createTable('Stav', 'zaplaceno', 'zrušeno', 'čeká'), { types: 'zaplaceno' }, '1, no-payment, no-payment'],
    [
      createTable('Info', 'Avoir 1', 'Vente 2', 'Avoir 3'),
      { amount: 'ETH', treat: ['avoir #=skip'] },
      'no-payment, 2, no-payment',
    ],
    [createTable('Info', 'x', ''), { treat: ['info:empty=skip'] }, '1, no-payment'],
    [createTable('Info', 'Other', 'Shop'), { treat: ['info:the word other=skip'] }, 'no-payment, 2'],
    [createTable('Client', 'Ada', 'Ben (no-show)'), { treat: ['client:(no-show)=skip'] }, '1, no-payment'],
  ]
  for (const [table, answers, outcomes] of cases) {
    it(`makes it count with ${JSON.stringify(answers)}, also in a saved mapping`, async () => {
      assert.equal(await readOutcomes(table, answers), outcomes)
      assert.equal(await readOutcomes(table, { mapping: await saveMapping(table, answers) }), outcomes)
    })
  }

  it("leaves the column's other values to be asked about", async () => {
    const table = createTable('Sens', 'Entrée', 'Sortie', 'Impayé')
    assert.deepEqual(await listUnread(table, { sent: 'sortie' }), ['sens:entree | sens:impaye'])
    assert.equal(await readOutcomes(table, { sent: 'sortie', treat: ['impayé=skip'] }), '1, -2, no-payment')
  })

  it("needs the column's name if two columns have the value", async () => {
    const table = createTable('Livré;Réglé', 'si;no', 'no;si')
    await assert.rejects(readTable(table, { treat: ['no=skip'] }), { code: 'unusable-input', message: /livre:no/ })
    assert.equal(await readOutcomes(table, { treat: ['réglé:no=skip'] }), 'no-payment, 2')
  })

  it("reaches its table although only another one has asked, and doesn't touch a table that has the value by chance", async () => {
    const statuses = createTable('Status', 'completed', 'pending')
    const getTotal = async (other: string, answers: Answers) => {
      const sheets = await readTables(
        [statuses, other.replaceAll('@', '@0').replace(/@0(\d)/g, '2026-10-0$1T10:00Z')],
        answers,
      )
      return sumDecimals(sheets.flatMap(({ payments }) => payments.map(({ amount }) => amount)))
    }
    assert.equal(await getTotal(createTable('Stav', 'zrušeno', 'zaplaceno'), { types: 'completed,zaplaceno' }), '3')
    const answers = { treat: ['completed=out'], types: 'completed', ignore: 'Info' }
    assert.equal(await getTotal(createTable('Info', 'completed', 'Ada', 'Ben'), answers), '5')
  })
})

describe('--ignore', () => {
  it('refuses a column that no table has, and reports one that is read anyway', async () => {
    await assert.rejects(readTable(DIRECTIONS, { ignore: 'Sense' }), { code: 'unusable-input' })
    assert.match(
      await listCautions(createTable('Status', 'paid', 'failed'), { ignore: 'Status' }),
      /--ignore changes nothing/,
    )
  })
})

describe('a saved answer', () => {
  it('covers the same kinds of values next month, but not a new one, even in the only row', async () => {
    const mapping = await saveMapping(createTable('Info', 'Vente 1', 'Don', 'Vente 2', 'Don'), { ignore: 'Info' })
    assert.equal(await readOutcomes(createTable('Info', 'Don', 'Vente 30'), { mapping }), '1, 2')
    assert.deepEqual(await listUnread(createTable('Info', 'Impayé'), { mapping }), ['info:impaye'])
  })

  it("covers the same codes next month, even if they don't repeat, but not a new one", async () => {
    const options = { amount: 'ETH', ignore: 'Info' }
    const mapping = await saveMapping(createTable('Info', '3', '4', '3'), options)
    assert.equal(await readOutcomes(createTable('Info', '3', '4'), { mapping }), '1, 2')
    assert.deepEqual(await listUnread(createTable('Info', '3', '5'), { mapping }), ['info:5'])
  })

  it('covers any value in a column of free text, except for known words', async () => {
    const mapping = await saveMapping(createTable('Info', 'Logo', 'Flyer', 'Poster'), { ignore: 'Info' })
    assert.equal(await readOutcomes(createTable('Info', 'Banner', 'Icons'), { mapping }), '1, 2')
    assert.equal((await readQuestions(createTable('Info', 'Banner', 'canceled'), { mapping }))[0]?.option, 'types')
  })

  it('that names a value asks about a new one, and can be extended', async () => {
    const mapping = await saveMapping(DIRECTIONS, { sent: 'sortie' })
    const december = createTable('Sens', 'Sortie', 'Impayé')
    assert.deepEqual(await listUnread(december, { mapping }), ['sens:impaye'])
    assert.equal(await readOutcomes(december, { mapping, treat: ['impayé=skip'] }), '-1, no-payment')
  })

  it('is not part of a mapping that was saved while the question was open', async () => {
    const error = await readTable(DIRECTIONS).catch((thrown: unknown) => thrown)
    assert.ok(error instanceof QuestionError)
    assert.equal((await listUnread(DIRECTIONS, { mapping: error.partialMapping ?? '' }))?.length, 1)
  })

  it('is not required of a mapping without the field, which keeps its total and gets a note', async () => {
    const mapping = JSON.stringify({ version: 1, tables: [{ time: 'Date', amounts: [{ column: 'ETH' }] }] })
    assert.equal(await readOutcomes(DIRECTIONS, { mapping }), '1, 2, 3')
    assert.match(await listCautions(DIRECTIONS, { mapping }), /"Sens"/)
  })
})

describe('a known word', () => {
  it('gets a note if a mapping of release 2.0 relies on it as a part of a header or a cell', async () => {
    const flag = { read: 'flag', values: { paid: 'as signed', 'not paid': 'skip' } }
    assert.match(await listCautionsOfOldMapping('Not paid', ['x', ''], flag), /"Not paid"/)
    assert.doesNotMatch(await listCautionsOfOldMapping('Paid', ['x', ''], flag), /"Paid"/)
    assert.doesNotMatch(await listCautionsOfOldMapping('Paid on', ['2026-11-05', ''], flag), /"Paid on"/)

    const status = { values: { received: 'in', 'never received': 'in' } }
    assert.match(await listCautionsOfOldMapping('Status', ['received', 'never received'], status), /"never received"/)
    assert.doesNotMatch(await listCautionsOfOldMapping('Status', ['received'], status), /"Status"/)
  })

  it('under a header such as "Paid" is a yes only if it is a known yes, a date, a count or a hash', async () => {
    const yes = ['yes', 'x', 'oui', 'ja', 'paid', '2026-11-05', '12', `0x${'a'.repeat(64)}`]
    assert.equal(
      await readOutcomes(createTable('Paid', ...yes, 'cancelled'), { time: 'Date' }),
      '1, 2, 3, 4, 5, 6, 7, 8, no-payment',
    )
    assert.equal(await readOutcomes(createTable('Payé', 'oui', 'oui', 'annulé')), '1, 2, no-payment')
    for (const cell of ['pending', 'FAUX']) {
      assert.equal((await readQuestions(createTable('Paid', 'yes', 'yes', cell)))[0]?.option, 'types', cell)
    }
  })

  it('decides nothing if it is only a part of a cell or a header', async () => {
    for (const [header = '', ...cells] of [
      ['Status', 'received', 'never received'],
      ['Type', 'never received'],
      ['Status', 'paid', 'not cancelled'],
      ['Not paid', 'x', ''],
      ['Not paid since', '2026-11-05', ''],
      ['Invoice sent', 'yes', 'no'],
    ]) {
      assert.notDeepEqual(await readQuestions(createTable(header, ...cells), { time: 'Date' }), [])
    }
    assert.equal(await readOutcomes(createTable('Paid on', '2026-11-05', ''), { time: 'Date' }), '1, no-payment')
  })
})

describe('a pair with spaces or a long dash', () => {
  it('is read like one without', async () => {
    for (const separator of ['-', ' - ', ' / ', ' – ', '–', ' ']) {
      const table = `Date,Market,Amount\n@1,ETH${separator}EUR,2.1\n@2,BTC${separator}EUR,0.5`
      assert.equal(await readOutcomes(table), '2.1, other-asset', separator)
    }
  })
})

describe('purchases and sales in one column, beside a column of withdrawals', () => {
  const table = 'Date,Side,Quantity,Withdrawn\n@1,Buy,1.5,\n@2,Sell,0.5,\n@3,,,0.25'
  const columns = { amount: 'Quantity', out: 'Withdrawn' }

  it('raise a question, whose answer applies', async () => {
    assert.deepEqual(
      (await readQuestions(table, columns)).map(({ option, answers }) => [option, answers]),
      [['sent', ['buy', 'sell']]],
    )
    assert.equal(await readOutcomes(table, { ...columns, sent: 'sell' }), '1.5, -0.5, -0.25')
  })

  it('raise none if the header says that the amounts were received', async () => {
    assert.equal(
      await readOutcomes(table.replace('Quantity', 'Received'), { ...columns, amount: 'Received' }),
      '1.5, 0.5, -0.25',
    )
  })
})

describe('an answer that changes nothing', () => {
  it('is reported', async () => {
    const table = createTable('Status;Type', 'paid;deposit', 'failed;gift')
    assert.match(await listCautions(table, { sent: 'gift' }), /--sent gift changes nothing/)
    assert.doesNotMatch(await listCautions(table, { sent: 'deposit' }), /changes nothing/)
  })

  it('is refused if it contradicts itself', async () => {
    await assert.rejects(readTable(DIRECTIONS, { sent: 'all,none' }), { code: 'unusable-input' })
  })
})
