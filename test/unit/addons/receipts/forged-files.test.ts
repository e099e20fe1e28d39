import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isNotAProofError } from '../../../../src/addons/receipts/proof-file-error.ts'
import { check, readVector } from '../../../helpers/addons/receipts/check-files.ts'
import { type ExpectedVerdict, FORGED_FILES, TRUSTED_SIGNERS } from '../../../helpers/addons/receipts/forged-files.ts'
import { proveCloseOfLongRounds } from '../../../helpers/addons/receipts/long-rounds.ts'

const TRUST = {
  signers: TRUSTED_SIGNERS.map((address) => ({ address, fromRound: undefined, toRound: undefined })),
  minimumSigners: 3,
}

const RESULTS: Readonly<Record<Exclude<ExpectedVerdict, 'not-a-proof'>, object>> = {
  invalid: { status: 'invalid' },
  'not-proven': { status: 'not-proven', isPageChecked: false },
  'valid-json': { status: 'valid', isPageChecked: false, isJson: true },
  'valid-old-layout': { status: 'valid', isPageChecked: false, isJson: false },
  'valid-other-extension': { status: 'valid', isPageChecked: false, isMisnamed: true },
  'valid-other-offsets': { status: 'valid', isPageChecked: false, list: { hasOtherOffsets: true } },
  'valid-invented-names': { status: 'valid', isPageChecked: false, nameStatus: 'signed-by-strangers' },
  'valid-invented-record': { status: 'valid', isPageChecked: false, verdict: { role: undefined } },
}

describe('a forged file', () => {
  for (const { name, reason, verdict, create } of FORGED_FILES) {
    it(`is ${verdict} if ${reason} (${name})`, async () => {
      if (verdict === 'not-a-proof') await assert.rejects(async () => check(create(), TRUST), isNotAProofError)
      else assert.partialDeepStrictEqual(await check(create(), TRUST, [], name), RESULTS[verdict])
    })
  }
})

describe('a genuine receipt', () => {
  it('has a checked page under the names that browsers give it, and without a name', async () => {
    for (const name of ['receipt.html', 'RECEIPT.HTM', undefined]) {
      const result = await check(readVector('format-1', 'price'), TRUST, [], name)
      assert.partialDeepStrictEqual(result, { status: 'valid', isPageChecked: true })
    }
  })
})

describe('a proof with rounds of 12 hours', () => {
  it('is valid if trusted signers signed the day that determines the round length', async () => {
    const result = await check(JSON.stringify(proveCloseOfLongRounds()), TRUST)
    assert.ok(result.status === 'valid' && result.kind === 'moments')
    assert.equal(result.list.prices[0]?.texts[2], '2025-06-30 12:00:01')
  })
})
