import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { UNCONFIRMED_TEXT_MESSAGE, describeNames } from '../../../../../src/addons/receipts/describe-findings.ts'
import { listVectors, readVector } from '../../../../helpers/addons/receipts/check-files.ts'
import {
  type ExpectedVerdict,
  FORGED_FILES,
  TRUSTED_SIGNERS,
} from '../../../../helpers/addons/receipts/forged-files.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

interface Outcome {
  readonly exitCode: number
  /** Some fields of the `--json` output. */
  readonly json?: object
  /** A part of the ordinary output. */
  readonly text: string
}

const UNCONFIRMED_TEXT = { exitCode: 0, json: { valid: true, pageChecked: false }, text: UNCONFIRMED_TEXT_MESSAGE }

const OUTCOMES: Readonly<Record<ExpectedVerdict, Outcome>> = {
  invalid: { exitCode: 1, json: { valid: false }, text: ': INVALID: ' },
  'not-proven': { exitCode: 2, json: { valid: false, pageChecked: false }, text: ': NOT PROVEN: ' },
  'not-a-proof': { exitCode: 2, text: '' },
  'valid-json': UNCONFIRMED_TEXT,
  'valid-old-layout': UNCONFIRMED_TEXT,
  'valid-other-extension': UNCONFIRMED_TEXT,
  'valid-invented-record': { exitCode: 0, json: { valid: true, pageChecked: false }, text: 'was not accepted' },
  'valid-other-offsets': { exitCode: 0, json: { offsetsMatch: false, pageChecked: false }, text: 'differs from' },
  'valid-invented-names': {
    exitCode: 0,
    json: { namesConfirmed: false, pageChecked: false },
    text: `${describeNames('signed-by-strangers')}`,
  },
}

/** Writes a file, and returns a function that verifies it. */
async function prepare(t: TestContext, name: string, content: string | Buffer) {
  const directory = await temporaryDirectory(t)
  await writeFile(join(directory, name), content)
  return (...flags: readonly string[]) => runCli(['verify', name, ...flags], { directory })
}

describe('gossip-price verify with a forged file', () => {
  for (const { name, reason, verdict, create } of FORGED_FILES) {
    it(`reports ${verdict} if ${reason} (${name})`, async (t) => {
      const expected = OUTCOMES[verdict]
      const verify = await prepare(t, name, create())
      const { exitCode, stdout } = await verify(`--signers=${TRUSTED_SIGNERS.join()}`)
      assert.equal(exitCode, expected.exitCode, stdout)
      assert.ok(stdout.includes(expected.text), stdout)
      if (expected === UNCONFIRMED_TEXT) assert.match(stdout, / (?:3021\.455|3000\.25) /, 'it lists the signed prices')

      const { stdout: json } = await verify(`--signers=${TRUSTED_SIGNERS.join()}`, '--json')
      if (expected.json === undefined) assert.equal(json, '')
      else assert.partialDeepStrictEqual(JSON.parse(json), expected.json)
    })
  }
})

describe('gossip-price verify with a genuine file', () => {
  it('reports a checked page only for a numbered format', async (t) => {
    for (const folder of ['files', 'format-1']) {
      for (const name of listVectors(folder)) {
        const verify = await prepare(t, 'file.html', readVector(folder, name))
        const { valid, pageChecked, format } = JSON.parse((await verify('--signers=anyone', '--json')).stdout)
        if (valid === true) assert.equal(pageChecked, format !== undefined, name)
      }
    }
  })
})
