import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { UNKNOWN_DIRECTION } from '../../../../../src/addons/payments/mapping/apply-mapping.ts'
import type { Question } from '../../../../../src/addons/payments/mapping/questions.ts'
import { groupRows } from '../../../../../src/addons/payments/mapping/review.ts'
import { keepPinnedTrust, listPairChoices } from '../../../../../src/addons/payments/page/network-changes.ts'
import {
  UNREAD_VALUE_CHOICES,
  formatReceivedTables,
  getAnswerLabel,
  getFieldName,
  listChoices,
  toAnswers,
} from '../../../../../src/addons/payments/page/question-fields.ts'
import {
  applyGroupChoice,
  checkCorrection,
  listGroupChoices,
  listRowChoices,
} from '../../../../../src/addons/payments/page/review-choices.ts'
import { describeValuation } from '../../../../../src/addons/payments/page/valuation.ts'
import type { ValuedFiles } from '../../../../../src/addons/payments/value-files.ts'
import type { Network } from '../../../../../src/api/web/site/api-types.ts'
import { readTable, readTables } from '../../../../helpers/addons/payments/payment-tables.ts'

function createQuestion(
  option: Question['option'],
  answers: readonly string[],
  others: Partial<Question> = {},
): Question {
  return { option, answers, text: answers.join(), ...others }
}

async function readSheet(table: string) {
  return (await readTable(table))[0]?.sheets[0] ?? assert.fail()
}

const countFields = (...questions: readonly Question[]) => new Set(questions.map(getFieldName)).size

const label = (option: Question['option'], answer: string) =>
  getAnswerLabel(option, answer, [createQuestion(option, [answer])])

describe('the fields for questions', () => {
  it("are separate where one answer would replace another, and shared for all tables' directions", () => {
    const alternatives = [{ option: 'unit', answer: 'ETH' }] as const
    assert.equal(countFields(createQuestion('treat', ['a=in']), createQuestion('treat', ['b=in'])), 2)
    assert.equal(countFields(createQuestion('asset', ['A']), createQuestion('asset', ['A'], { alternatives })), 2)
    assert.equal(countFields(createQuestion('time', ['A']), createQuestion('time', ['B'])), 1)
    const unsignedTable = { name: 'a', prefix: 'a:', reason: undefined }
    assert.equal(countFields(createQuestion('sent', ['a:all'], { unsignedTable }), createQuestion('sent', ['fee'])), 2)
  })

  it('allow several answers for lists and sheets, and let the only answer be deselected', () => {
    const column = createQuestion('time', ['A', 'B'], { kind: 'column' })
    const questions = [[column], [column, column], [createQuestion('ownPrices', ['ignore'])]]
    assert.deepEqual(
      questions.map((group) => listChoices(group).type),
      ['radio', 'checkbox', 'checkbox'],
    )
    const sent = createQuestion('sent', ['a:all', 'fee', 'gift'], { kind: 'several' })
    assert.deepEqual(listChoices([sent]), { answers: ['fee', 'gift', 'none'], type: 'checkbox' })
  })

  it('label an answer by its new part', () => {
    assert.deepEqual([label('treat', 'gift=in'), label('treat', 'gift=out')], ['Received', 'Sent'])
    assert.equal(label('otherSide', 'Total,a.csv:none'), 'a.csv: Ignore these rows')
  })

  it("never offer to count an unread value as received, or take one table's answer for all", () => {
    assert.deepEqual(Object.keys(UNREAD_VALUE_CHOICES), ['', 'skip', 'out'])
    assert.equal(formatReceivedTables(['a.csv:', 'b.csv:']), 'a.csv:none,b.csv:none')
  })

  it('let "Not a payment" win over "Sent" for the same row', () => {
    const answers = toAnswers(
      [],
      [
        { option: 'treat', keys: ['note:void'], rowKeys: ['3'], treatment: 'skip' },
        { option: 'row', keys: ['2', '3'], rowKeys: ['2', '3'], treatment: 'out' },
      ],
    )
    assert.deepEqual(answers, { treat: ['note:void=skip'], row: ['2=out'] })
  })

  it('yield the options of the command, with an alternative first', () => {
    const fields = [
      { name: 'amount', values: ['A'] },
      { name: 'asset why', alternativeOption: 'amount', values: ['B'] },
      { name: 'treat fee=in', values: ['fee=out'] },
      { name: 'ignore', values: [] },
    ]
    const answers = toAnswers(fields, [{ option: 'row', keys: ['2', '3'], rowKeys: ['2', '3'], treatment: 'skip' }])
    assert.deepEqual(answers, { amount: 'B,A', treat: ['fee=out'], row: ['2=skip', '3=skip'] })
  })
})

describe('the choices in the review', () => {
  it('are treatments for a payment, and assets for another or an unclear asset', async () => {
    const groups = groupRows(await readSheet('Date,Amount,Asset\n@1,1,ETH\n@2,2,EHT\n@3,3,BTC'))
    assert.deepEqual(
      groups.map((group) => listGroupChoices(group).map(([value]) => value)),
      [
        ['in', 'out', 'as signed', 'skip'],
        ['refused', 'other asset', 'base'],
        ['other asset', 'base'],
      ],
    )
    const [, unclear = assert.fail()] = groups
    const aliases = ['base', 'other asset'].map((choice) => applyGroupChoice(unclear, choice).aliases)
    assert.deepEqual(aliases, [{ EHT: 'ETH' }, { EHT: 'other' }])
  })

  it('preselect nothing for a row whose type may give the wrong sign', async () => {
    const sheet = await readSheet('Date,ETH\n@1,1')
    const doubtful = { row: 1, typeValues: [], heading: [], kind: 'refused', reason: UNKNOWN_DIRECTION } as const
    assert.deepEqual(
      [listRowChoices(sheet)[0]?.[0], listRowChoices({ ...sheet, others: [doubtful] })[0]?.[0]],
      ['count', ''],
    )
  })

  it('refuse a correction of an empty row, and an ambiguous amount or time', async () => {
    const sheet = await readSheet('Date,ETH\n@1,1')
    const listInvalid = (row: number, amount: string, time: string) =>
      Object.entries(checkCorrection(sheet, { row, amount, time })).flatMap(([field, message]) =>
        message ? field : [],
      )
    assert.deepEqual(listInvalid(2, ' -0.5', '2026-11-05 14:05 '), [])
    assert.deepEqual(listInvalid(2, '', ''), [])
    assert.deepEqual(listInvalid(3, '1,5', '05/11/2026'), ['row', 'amount', 'time'])
  })
})

describe('the result on the payments page', () => {
  it('is no success with simulated prices, an incomplete proof or possible duplicates', async () => {
    const summary = { value: '', proof: 'a node has failed', counts: '', refused: [] }
    const describeResult = (valued: object, sheets: readonly unknown[] = []) => {
      const result = { files: [{ name: 'a', sheets }], valued: { notes: [], ...valued }, summary, contents: [] }
      const { isGood, warnings } = describeValuation(result as unknown as ValuedFiles, {
        types: [],
        nowMs: 0,
        versions: [],
      })
      return [isGood, warnings.length]
    }
    assert.deepEqual(describeResult({}), [true, 0])
    assert.deepEqual(describeResult({ isSimulated: true }), [false, 1])
    assert.deepEqual(describeResult({ failedRequest: 'down' }), [false, 1])
    assert.deepEqual(describeResult({}, await readTables(['Date,ETH\n@1,1.37', 'Time,ETH\n2026-11-01T14:06Z,1.37'])), [
      false,
      1,
    ])
  })
})

describe('a network that is loaded again', () => {
  const trusted = {
    network: 'a',
    signers: ['0x1'],
    client: { pin: 'p' },
    constants: { intervalMs: 1 },
  } as unknown as Network

  it('keeps a confirmed pin only if it may be the same network', () => {
    const reported = {
      ...trusted,
      client: null,
      constants: { intervalMs: 1, pairs: ['BTC-USD'] },
    } as unknown as Network
    assert.deepEqual(keepPinnedTrust(trusted, reported), { ...reported, client: trusted.client })
    assert.equal(keepPinnedTrust(trusted, { ...reported, network: 'b' }), undefined)
    assert.equal(keepPinnedTrust({ ...trusted, client: { signers: [] } }, reported), undefined)
    assert.equal(keepPinnedTrust(undefined, reported), undefined)
  })

  it('keeps the selected pair', () => {
    assert.deepEqual(
      ['', 'A', 'B'].map((selected) => listPairChoices(['A'], selected)),
      [['A'], ['A'], ['B', 'A']],
    )
  })
})
