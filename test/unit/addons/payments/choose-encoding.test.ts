import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeTextFile } from '../../../../src/addons/payments/files/open-spreadsheet.ts'
import { readOutcomes, readQuestions, saveMapping } from '../../../helpers/addons/payments/payment-tables.ts'

const LEDGER = `Date;Client;Montant ETH;Statut
2026-11-25 11:05:12;Hélène Roy;1;paid
2026-11-26 12:05:12;Frédéric Petit;2;paid
2026-11-27 13:05:12;Luc Martin;4;annulé
`
const IN_CODE_PAGE = Buffer.from(LEDGER, 'latin1')
const ANSWERS = { timezone: 'UTC', encoding: 'windows-1252' }
const OUTCOMES = '1, 2, no-payment'

describe('a table that is not in UTF-8', () => {
  it('raises a question that shows a cell in each code page', async () => {
    const [{ option, answers, previews = [] } = assert.fail()] = await readQuestions(IN_CODE_PAGE, { timezone: 'UTC' })
    assert.deepEqual([option, answers[0], previews[0]], ['encoding', 'windows-1252', 'Hélène Roy'])
    assert.equal(previews[answers.indexOf('windows-1250')], 'Hélčne Roy')
    assert.equal(await readOutcomes(IN_CODE_PAGE, ANSWERS), OUTCOMES)
  })

  it('raises the question again if the answer does not fit its bytes', async () => {
    for (const encoding of ['utf-8', 'utf-16le', 'shift_jis']) {
      assert.equal((await readQuestions(IN_CODE_PAGE, { ...ANSWERS, encoding }))[0]?.option, 'encoding', encoding)
    }
  })

  it('is the only kind to which the answer applies', async () => {
    for (const bytes of [Buffer.from(LEDGER), Buffer.from(`\u{feff}${LEDGER}`, 'utf16le')]) {
      assert.equal(await readOutcomes(bytes, ANSWERS), OUTCOMES)
      assert.doesNotMatch(await saveMapping(bytes, ANSWERS), /encoding/)
    }
  })

  it('takes the answer from a saved mapping, also after a month without accents', async () => {
    const mapping = await saveMapping(IN_CODE_PAGE, ANSWERS)
    const savedAgain = await saveMapping(LEDGER.replace(/[éè]/g, 'e'), { mapping })
    assert.equal(await readOutcomes(IN_CODE_PAGE, { mapping: savedAgain }), OUTCOMES)
  })

  it('has its first such line named, which is an error if the file is marked as UTF-8', async () => {
    const [header, first, ...others] = LEDGER.split('\n')
    const mixed = Buffer.concat([Buffer.from(`${header}\n${first}\n`), Buffer.from(others.join('\n'), 'latin1')])
    assert.match((await readQuestions(mixed))[0]?.text ?? '', /^line 3 .* others /)
    assert.match((await readQuestions(IN_CODE_PAGE))[0]?.text ?? '', /^line 2 (?!.* others )/)

    const marked = Buffer.concat([Buffer.from('\u{feff}'), mixed])
    await assert.rejects(readOutcomes(marked, ANSWERS), { code: 'unusable-input', message: /line 3 / })
  })

  it('is refused if its separator is also a part of a character', async () => {
    const bytes = Buffer.from('Time|Name|ETH\n2026-11-25 11:05|\x83|\x83X|1\n2026-11-26 11:05|a|2', 'latin1')
    await assert.rejects(readOutcomes(bytes, { ...ANSWERS, encoding: 'shift_jis' }), { code: 'unusable-input' })
  })
})

describe('a mapping or a file of rates', () => {
  it('may be in UTF-16, but not in a code page', () => {
    assert.equal(decodeTextFile({ name: 'a.json', bytes: Buffer.from('\u{feff}"é"', 'utf16le') }), '"é"')
    assert.throws(() => decodeTextFile({ name: 'a.json', bytes: IN_CODE_PAGE }), { code: 'unusable-input' })
  })
})
