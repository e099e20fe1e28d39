import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { readPaymentFiles } from '../../../../../src/addons/payments/read-files.ts'
import { valuePayments } from '../../../../../src/addons/payments/valuation/value-payments.ts'
import type { CheckPageNetwork } from '../../../../../src/addons/receipts/check-page.ts'
import { CheckSession } from '../../../../../src/addons/receipts/page/check-files.ts'
import { describeFile } from '../../../../../src/addons/receipts/page/describe-file.ts'
import { DroppedFiles } from '../../../../../src/addons/receipts/page/dropped-files.ts'
import { summarizeVerdicts } from '../../../../../src/addons/receipts/page/result-view.ts'
import { chooseTrust } from '../../../../../src/addons/receipts/page/trust.ts'
import { createMomentsPage, createReceipt } from '../../../../../src/addons/receipts/write-file.ts'
import type { PriceOptions } from '../../../../../src/client/client.d.ts'
import { unwrap } from '../../../../../src/lib/result.ts'
import type { Pin } from '../../../../../src/api/web/site/pin.ts'
import { edit } from '../../../../helpers/addons/receipts/check-files.ts'
import { simulateNodes } from '../../../../helpers/client/simulated-nodes.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  carol,
  statement,
  testSigners,
} from '../../../../helpers/protocol/statements.ts'

const NOW_MS = OBSERVED_AT + 3.5 * INTERVAL_MS
const client = { network: 'test-network', signers: [alice, bob, carol].map(({ address }) => address), minimum: 3 }
const PAGE = {
  network: client.network,
  client,
  constants: null,
  signers: null,
  versions: [],
} as unknown as CheckPageNetwork
const STRANGERS = testSigners(7)
  .slice(-3)
  .map(({ address }) => address)
  .join()
const rows = [3, 2, 1, 0].map((round) =>
  attest(statement({ observedAt: OBSERVED_AT + round * INTERVAL_MS }), alice, bob, carol),
)
const RECEIPT = createReceipt(rows[0] ?? assert.fail(), { disputed: false })

function createSession(pastedText = '', pin: Pin = null): CheckSession {
  const { trust } = chooseTrust(PAGE, { pastedText, threshold: undefined, pin, isServedByNode: true })
  return new CheckSession(unwrap(trust), [])
}

/** Values two ledgers together, and returns their proof and their tables. */
async function value(t: TestContext) {
  const run = simulateNodes(t, { node: { rows } }, NOW_MS)
  const time = new Date(OBSERVED_AT + 1.5 * INTERVAL_MS).toISOString()
  const ledgers = [7, 8].map((amount) => ({
    name: `${amount}.csv`,
    bytes: Buffer.from(`time,ETH\n${time},-${amount}\n`),
  }))
  const read = await readPaymentFiles(ledgers, { base: 'ETH', nowMs: NOW_MS, answers: { timezone: 'UTC' } })
  const options = { pair: 'ETH-USD', client: { ...client, nodes: ['http://node'] } as PriceOptions }
  const { added, proof } = await run(valuePayments(read, options))
  t.mock.timers.reset()
  const [first = '', second = ''] = await Promise.all(
    read.map(async ({ file }) => Buffer.from(await file.write(added)).toString()),
  )
  return {
    proof: createMomentsPage(proof ?? assert.fail(), { nowMs: NOW_MS }),
    first,
    second,
    edited: edit(first, 'Z,-7', 'Z,-9'),
  }
}

function openPage() {
  const droppedFiles = new DroppedFiles()
  let session = createSession()
  async function check() {
    const { files, replacementNote } = (await droppedFiles.check(session, async () => undefined)) ?? assert.fail()
    const { state } = summarizeVerdicts(files.map((file) => ({ file, description: describeFile(file, session.trust) })))
    return { state, replacementNote }
  }
  return {
    drop: (name: string, text: string) => {
      droppedFiles.add([new File([text], name)])
      return check()
    },
    trust: (newSession: CheckSession) => {
      session = newSession
      return check()
    },
  }
}

describe('the files that count on the check page', () => {
  it('include an edited table from an earlier drop, whatever is dropped or pasted afterwards', async (t) => {
    const { proof, edited, second } = await value(t)
    const { drop, trust } = openPage()
    await drop('edited.csv', edited)
    assert.deepEqual(await drop('proof.html', proof), { state: 'bad', replacementNote: '' })
    assert.deepEqual(await drop('second.csv', second), { state: 'bad', replacementNote: '' })
    assert.equal((await trust(createSession(client.signers.join()))).state, 'bad')
  })

  it('no longer include a table once another copy is dropped, and the page says so until the next drop', async (t) => {
    const { proof, first, edited, second } = await value(t)
    const { drop, trust } = openPage()
    await drop('proof.html', proof)
    assert.equal((await drop('edited.csv', edited)).state, 'bad')

    const replaced = await drop('first.csv', first)
    assert.notEqual(replaced.state, 'bad')
    assert.deepEqual(replaced.replacementNote.match(/\w+\.(?:csv|html)/g), ['edited.csv'])
    assert.deepEqual(await trust(createSession(client.signers.join())), replaced)
    assert.equal((await drop('second.csv', second)).replacementNote, '')
  })

  it('are checked again when the trusted signers change', async () => {
    const { drop, trust } = openPage()
    assert.equal((await drop('receipt.html', RECEIPT)).state, 'good')
    assert.equal((await trust(createSession(STRANGERS))).state, 'bad')
  })

  it("are not checked against the page's own signers if the fingerprint in its address is wrong", async () => {
    const { drop, trust } = openPage()
    await drop('receipt.html', RECEIPT)
    assert.equal((await trust(createSession('', `0x${'12'.repeat(32)}`))).state, 'unknown')
    assert.equal((await trust(createSession('', { error: 'malformed' }))).state, 'unknown')
  })

  it('have no results from a check that a newer one has overtaken', async () => {
    const droppedFiles = new DroppedFiles()
    droppedFiles.add([new File([RECEIPT], 'receipt.html')])
    const checks = [createSession(), createSession(STRANGERS)].map((session) =>
      droppedFiles.check(session, async () => undefined),
    )
    const [older, newer] = await Promise.all(checks)
    assert.equal(older, undefined)
    assert.partialDeepStrictEqual(newer?.files, [{ result: { status: 'invalid' } }])
  })
})
