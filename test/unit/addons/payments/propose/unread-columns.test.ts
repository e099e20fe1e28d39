import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sumDecimals } from '../../../../../src/addons/payments/cells/money.ts'
import { type Answers, QuestionError } from '../../../../../src/addons/payments/mapping/questions.ts'
import { readPaymentFiles } from '../../../../../src/addons/payments/read-files.ts'
import { readQuestions, readTables } from '../../../../helpers/addons/payments/payment-tables.ts'
import {
  createTable,
  listCautions,
  listUnread,
  readError,
  readOutcomes,
  readTable,
  saveMapping,
} from '../../../../helpers/addons/payments/unread-text.ts'

/** Reads a table with a mapping that has one type column, and no field `ignore`. */
function listCautionsOfOldMapping(header: string, cells: readonly string[], type: object) {
  const table = { time: 'Date', amounts: [{ column: 'ETH' }], types: [{ column: header, ...type }] }
  return listCautions(createTable(header, ...cells), { mapping: JSON.stringify({ version: 1, tables: [table] }) })
}

/** Returns a different word for each number, such as `Xab`. */
function createWord(index: number): string {
  return `X${Array.from(index.toString(26), (digit) => String.fromCharCode(97 + Number.parseInt(digit, 26))).join('')}`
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

  it('raises no question if it has nothing but numbers, dates or hashes', async () => {
    for (const cells of [
      ['17', '180'],
      ['', ''],
      ['29/11 09:00', '30/11 10:00'],
      ['Sat, 7 Nov 2026', 'Sun, 8 Nov 2026'],
      ['5 Nov 2026', '2026-12-01 10:00'],
      [`0x${'a'.repeat(64)}`, `0x${'1'.repeat(64)}`],
      ['1A1zP1eP5QGefi2DMPTfTL5SLmv7DivfNa', 'bc1qar0srrr7xfkvy5l643lydnw9re59gtzzwf5mdq'],
    ]) {
      assert.equal(await readOutcomes(createTable('Info', ...cells), { time: 'Date', amount: 'ETH' }), '1, 2')
    }
    assert.equal(await readOutcomes('Date;ETH;EUR\n@1;1;2900\n@2;-2;-5800'), '1, -2')
  })

  it('raises it for any text, and for empty cells, zeros, codes and signs that differ', async () => {
    for (const [header = '', ...cells] of [
      ['Info', '17', ''],
      ['Info', '1', '0'],
      ['Info', '2900,00 €', '0,00 €'],
      ['Info', '100%', '0%'],
      ['Info', '3', '4', '3'],
      ['Tutar', '2900', '-5800'],
      ['Client', 'Roy', 'Dupont ANNULATION'],
      ['Info', 'Facture 17', 'Facture 180'],
      ['Info', 'refusé'],
      ['Info', '*'],
      ['Info', 'repris@example.com'],
      ['Info', 'STORNIERUNG20261214'],
      ['Info', 'INV2026121400017CANCELEDBYCUSTOMER'],
      ['Info', 'RECHNUNG2026NR17STORNIERTVOMKUNDEN'],
      ['Info', 'NIL 0'],
    ]) {
      assert.equal(
        (await listUnread(createTable(header, ...cells), { amount: 'ETH' }))?.length,
        1,
        `${header}: ${cells.join()}`,
      )
    }
  })

  it('includes an amount or an asset with words left over', async () => {
    const amounts = 'Date;Amount\n@1;1 ETH\n@2;2 ETH (impayé)'
    assert.deepEqual(await listUnread(amounts), ['amount:# eth (impaye)'])
    assert.equal(await readOutcomes(amounts, { treat: ['amount:# eth (impaye)=skip'] }), '1, no-payment')
    assert.equal(await readOutcomes(amounts, { ignore: 'Amount' }), '1, 2')
    for (const cells of ['2;ETH (impayé)', '2;ETH (2nd try)', '2;ETH (sent)', '2;ETH-OPEN', '2 ETH;void']) {
      assert.equal(
        (await listUnread(`Date;Amount;Asset\n@1;1;ETH\n@2;${cells}`, { amount: 'Amount' }))?.length,
        1,
        cells,
      )
    }

    assert.equal(await readOutcomes('Date;Amount\n@1;1 ETH\n@2;(2 ETH)'), '1, -2')
    assert.equal(await readOutcomes('Date;Amount;Asset\n@1;1;ETH\n@2;2;Ethereum (ETH)'), '1, 2')
  })

  it('includes words under "txid", but no cell that the user has replaced', async () => {
    const types = [{ column: 'txid', read: 'flag', values: { final: 'as signed' } }]
    const mapping = JSON.stringify({
      version: 1,
      tables: [{ time: 'Date', amounts: [{ column: 'ETH' }], types, ignore: { 'titles-and-sheets': [] } }],
    })
    assert.deepEqual(await listUnread(createTable('txid', '0xab1', 'repris'), { mapping }), ['txid:repris'])
    assert.equal(await readOutcomes('Date;ETH\n@1;1\n@2;half\n@3;3', { row: ['3=0.5'] }), '1, 0.5, 3')
  })

  it('is only shown for the rows that count', async () => {
    assert.equal(await readOutcomes(createTable('Status;Info', 'paid;', 'failed;b')), '1, no-payment')
  })

  it('offers a way to skip each value that also works for a row with a direction from --row', async () => {
    const table = createTable('Info', 'Logo', 'Impayé', 'Flyer', 'Flyer')
    const row = ['3=out', '4=out']
    const { questions } = await readError(table, { row })
    const values = questions[0]?.unreadColumns?.[0]?.values ?? []
    assert.deepEqual(
      values.map(({ option, keys }) => [option, keys]),
      [
        ['treat', ['info:logo']],
        ['row', ['3']],
        ['row', ['4', '5']],
      ],
    )

    const outcomes = values.map(async ({ option, keys }) => {
      const entries = keys.map((key) => `${key}=skip`)
      const answers = option === 'row' ? { row: [...row, ...entries] } : { row, treat: entries }
      return readOutcomes(table, { ...answers, ignore: 'Info' })
    })
    assert.deepEqual(await Promise.all(outcomes), [
      'no-payment, -2, -3, 4',
      '1, no-payment, -3, 4',
      '1, -2, no-payment, no-payment',
    ])
  })

  it('includes a row with a direction from --row', async () => {
    const row = ['3=out']
    assert.deepEqual(await listUnread(DIRECTIONS, { row }), ['3 | sens:entree'])
  })

  it('is shown uncut, however long its cells and its list are', async () => {
    const long = `${'very '.repeat(400)}late`
    const remarks = Array.from({ length: 400 }, (_, index) => `remarque ${createWord(index)}`)
    const { message } = await readError(createTable('Note', long, ...remarks), { unit: 'ETH' })
    assert.deepEqual(
      [long, ...remarks].filter((remark) => !message.includes(`"${remark}"`)),
      [],
    )
  })

  it('is shown as its rarest words if it has too many values, with the number of those left out', async () => {
    const names = Array.from({ length: 1_100 }, (_, index) => `${createWord(index % 50)} ${createWord(index % 51)}`)
    const table = createTable('Client', ...names.with(900, `${names[900]} repris`))
    const { questions, message } = await readError(table, { unit: 'ETH' })
    const { omitted, values = [] } = questions[0]?.unreadColumns?.[0] ?? {}
    assert.deepEqual([omitted, values[0]?.label, values[0]?.keys], [{ values: 1_100, words: 0 }, '"repris"', ['902']])
    assert.match(message, /1,100 .*"repris"/)
  })

  it('shows odd and frequent words even among too many rare ones', async () => {
    const names = Array.from(
      { length: 1_100 },
      (_, index) => `${createWord(index)} ${index % 9 === 0 ? 'Retour' : 'Roy'}`,
    )
    const { questions } = await readError(createTable('Client', ...names, 'Roy ANNULATION'), { unit: 'ETH' })
    const { omitted, values = [] } = questions[0]?.unreadColumns?.[0] ?? {}
    const labels = values.map(({ label }) => label)
    assert.deepEqual([omitted?.words, labels[0], labels.includes('"Retour"')], [103, '"ANNULATION"', true])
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
    [createTable('Client', 'Ada', ''), { treat: ['client:empty=skip'] }, '1, no-payment'],
    [createTable('Client', 'Ada', 'Ben (no-show)'), { treat: ['client:(no-show)=skip'] }, '1, no-payment'],
  ]
  for (const [table, answers, outcomes] of cases) {
    it(`makes it count with ${JSON.stringify(answers)}, also in a script with a saved mapping`, async () => {
      const options = { ...answers, showsText: false }
      assert.equal(await readOutcomes(table, options), outcomes)
      const mapping = await saveMapping(table, options)
      assert.equal(await readOutcomes(table, { ...options, mapping }), outcomes)
    })
  }

  it("leaves the column's other values to be asked about", async () => {
    const table = createTable('Sens', 'Entrée', 'Sortie', 'Impayé')
    assert.deepEqual(await listUnread(table, { sent: 'sortie' }), ['sens:entree | sens:impaye'])
    assert.deepEqual(await listUnread(table, { sent: 'sortie,entrée' }), ['sens:impaye'])
    assert.equal(
      await readOutcomes(table, { sent: 'sortie', treat: ['impayé=skip'], ignore: 'Sens' }),
      '1, -2, no-payment',
    )
  })

  it("needs the column's name if two columns have the value", async () => {
    const table = createTable('Livré;Réglé', 'si;no', 'no;si')
    await assert.rejects(readTable(table, { treat: ['no=skip'] }), { code: 'unusable-input', message: /livre:no/ })
    assert.equal(await readOutcomes(table, { treat: ['réglé:no=skip'], ignore: 'Livré,Réglé' }), 'no-payment, 2')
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
    const answers = { treat: ['completed=out'], types: 'completed', ignore: 'Info,titles-and-sheets' }
    assert.equal(await getTotal(createTable('Info', 'completed', 'Ada', 'Ben'), answers), '5')
  })
})

describe('--ignore', () => {
  it('prints the text that it accepts as a note', async () => {
    assert.match(await listCautions(DIRECTIONS, { ignore: 'Sens', notesIgnoredText: true }), /"Sortie" \(row 3/)
    assert.doesNotMatch(await listCautions(DIRECTIONS, { ignore: 'Sens' }), /Sortie/)
  })

  it('refuses a column that no table has, and reports one that is read anyway', async () => {
    await assert.rejects(readTable(DIRECTIONS, { ignore: 'Sense' }), { code: 'unusable-input' })
    assert.match(
      await listCautions(createTable('Status', 'paid', 'failed'), { ignore: 'Status' }),
      /--ignore changes nothing/,
    )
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

  it('skips no row from a column of free text, where it may be a product', async () => {
    for (const products of [
      ['Lager', 'Stout', 'Draft'],
      ['Draft', 'Draft', 'Stout'],
    ]) {
      const table = createTable('Product', ...products)
      assert.equal((await readQuestions(table))[0]?.option, 'types')
      assert.equal(await readOutcomes(table, { types: 'draft,other', ignore: 'Product' }), '1, 2, 3')
    }
  })

  it("doesn't hide the rest of its cell", async () => {
    const table = createTable('Note', 'refund', 'refund was stopped', 'Logo')
    assert.deepEqual(await listUnread(table, { treat: ['refund=out'] }), ['note:logo | note:refund was stopped'])
  })

  it('is needed for a type that all rows share', async () => {
    assert.equal((await readQuestions(createTable('Type', 'Sortie', 'Sortie')))[0]?.option, 'types')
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
