import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Answers, type Question, QuestionError } from '../../../../src/addons/payments/mapping/questions.ts'
import { readPaymentFiles } from '../../../../src/addons/payments/read-files.ts'
import * as fc from '../../../helpers/fast-check.ts'
import {
  LAYOUTS,
  type Ledger,
  arbitraryLedger,
  chooseAnswers,
} from '../../../helpers/addons/payments/generated-ledgers.ts'

const NOW = Date.parse('2026-12-21T12:00:00Z')
const MAX_ROUNDS = 7
const RUNS = { numRuns: 25 }

const oneLedger = fc.tuple(arbitraryLedger())
const twoLedgers = fc.tuple(arbitraryLedger({ name: 'a.csv' }), arbitraryLedger({ name: 'b.csv', day: '2026-11-06' }))

/** Returns the sheets, or the questions that prevent them from being read. */
async function read(ledgers: readonly Ledger[], answers: Answers, needsDirections = true) {
  const inputs = ledgers.map(({ name, text }) => ({ name, bytes: Buffer.from(text) }))
  try {
    const files = await readPaymentFiles(inputs, { base: 'ETH', nowMs: NOW, answers, needsDirections })
    return { sheets: files.flatMap(({ sheets }) => sheets), questions: [] }
  } catch (error) {
    if (!(error instanceof QuestionError)) throw error
    return { sheets: [], questions: error.questions }
  }
}

function addAnswers(ledgers: readonly Ledger[], answers: Answers, questions: readonly Question[]): Answers {
  const questionsByOption = Map.groupBy(questions, ({ option }) => option)
  const newAnswers = Array.from(questionsByOption, ([option, sameOption]) => {
    const chosen = sameOption.flatMap((question) => chooseAnswers(ledgers, option, question.answers))
    return [option, option === 'treat' ? [...(answers.treat ?? []), ...chosen] : chosen.join()]
  })
  return { ...answers, ...Object.fromEntries(newAnswers) }
}

/** Answers the questions until there are none. */
async function answerQuestions(ledgers: readonly Ledger[]) {
  let answers: Answers = {}
  const seenTexts = new Set<string>()
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const { sheets, questions } = await read(ledgers, answers)
    if (questions.length === 0) return sheets
    for (const { text } of questions) {
      assert.ok(!seenTexts.has(text), `asked again: ${text}`)
      seenTexts.add(text)
    }
    answers = addAnswers(ledgers, answers, questions)
  }
  return assert.fail('the questions never end')
}

function listAmounts({ payments }: { payments: readonly { row: number; amount: string }[] }) {
  return new Map(payments.map(({ row, amount }) => [row + 1, amount]))
}

describe('a generated ledger', () => {
  it('applies an answer about one column to no other, even if the answer leaves out the column', async () => {
    const property = fc.property(arbitraryLedger({ layouts: [LAYOUTS.signed] }), async (ledger) => {
      const { questions } = await read([ledger], {})
      const question = questions.find(({ option }) => option === 'types')
      fc.pre(question !== undefined && !question.text.includes('"Type"'))

      const types = question.answers.join().replaceAll('status:', '')
      const [sheet = assert.fail()] = (await read([ledger], { types, sent: 'none' }, false)).sheets
      const typeColumn = sheet.mapping.types.find(({ column }) => column === 'Type') ?? assert.fail()
      assert.ok(!Object.values(typeColumn.values).includes('skip'))
    })
    await fc.assert(property, RUNS)
  })

  for (const [title, ledgerList] of Object.entries({ alone: oneLedger, 'next to another one': twoLedgers })) {
    it(`gets the right amounts from the offered answers, without a repeated question: ${title}`, async () => {
      const property = fc.property(ledgerList as fc.Arbitrary<Ledger[]>, async (ledgers) => {
        assert.deepEqual(
          (await answerQuestions(ledgers)).map(listAmounts),
          ledgers.map(({ payments }) => payments),
        )
      })
      await fc.assert(property, RUNS)
    })
  }

  it('explains why a question comes back after a partial answer, and still offers that answer', async () => {
    const property = fc.property(arbitraryLedger({ layouts: [LAYOUTS.signed] }), async (ledger) => {
      const first = (await read([ledger], {})).questions.find(({ option }) => option === 'types')
      fc.pre(first !== undefined && first.text.includes('"Type"') && first.text.includes('"Status"'))

      const second = (await read([ledger], { types: 'completed' })).questions.find(({ option }) => option === 'types')
      assert.match(second?.text ?? '', /"completed".*"Type"/)
      assert.ok(second?.answers.includes('completed') === true && second.answers.includes('deposit'))
    })
    await fc.assert(property, { numRuns: 10 })
  })
})
