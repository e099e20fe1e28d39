// Writes each kind of file for a price whose day is not signed, so that it depends on the price's own signatures, and verifies it.
import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { readPaymentFiles } from '../../../../src/addons/payments/read-files.ts'
import { valuePayments } from '../../../../src/addons/payments/valuation/value-payments.ts'
import { createPriceProof } from '../../../../src/addons/receipts/create-price-proof.ts'
import { createClosesPage, createMomentsPage, createReceipt } from '../../../../src/addons/receipts/write-file.ts'
import type { PriceOptions } from '../../../../src/client/client.d.ts'
import { latestPrice } from '../../../../src/client/index.ts'
import { createDailyClosesProof } from '../../../../src/db/read/daily-closes-proof.ts'
import type { PriceReader } from '../../../../src/db/read/price-reader.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { getVersionSettings } from '../../../../src/protocol/members/network-version.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { getListSigners } from '../../../../src/protocol/proofs/price-list.ts'
import { formatSignerEntry } from '../../../../src/protocol/signer-set.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { type TrustSettings, trustVersions } from '../../../../src/protocol/trust/trust.ts'
import { check } from '../../../helpers/addons/receipts/check-files.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { simulateNodes } from '../../../helpers/client/simulated-nodes.ts'
import { INTERVAL_MS, type TestSigner, attest, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const NETWORK = 'test-network'
const PAIR = 'ETH-USD'
const DAY = 20_176
const MIDNIGHT_MS = (DAY + 1) * DAY_MS
const NOW_MS = MIDNIGHT_MS + 1.5 * INTERVAL_MS
const PAYMENTS_CSV = `time,ETH\n${new Date(MIDNIGHT_MS - INTERVAL_MS / 2).toISOString()},-1`

interface History {
  readonly chain: VersionChain
  /** The price that the files are about, which is the last one of its day. */
  readonly close: Attestation
  /** Newest first. */
  readonly rows: readonly Attestation[]
}

type Incident =
  | 'nothing happened'
  | 'a signer missed the newest price'
  | 'a signer missed the price'
  | 'a member was replaced'

/** The first signer is the proposer. */
function sign(observedAt: number, signers: readonly TestSigner[]): Attestation {
  return attest(statement({ observedAt, proposer: (signers[0] ?? assert.fail()).address }), ...signers)
}

function createHistory(quorum: number, size: number, incident: Incident): History {
  const [successor = assert.fail(), ...founders] = testSigners(size + 1)
  const first = firstVersion(
    founders.map((signer) => [signer, '']),
    { minimum: quorum },
  )
  // The first founder is the one who leaves. It proposes the close, so a writer that keeps only a quorum would keep its signature.
  const others = founders.slice(1)
  const current = incident === 'a member was replaced' ? [successor, ...others] : founders
  const close = sign(MIDNIGHT_MS - INTERVAL_MS, incident === 'a signer missed the price' ? others : founders)
  const newestSigners = incident === 'a signer missed the newest price' ? others : current
  const rows = [sign(MIDNIGHT_MS + INTERVAL_MS, newestSigners), sign(MIDNIGHT_MS, newestSigners), close]
  if (incident !== 'a member was replaced') return { chain: [first], close, rows }

  const members = current.map(({ address }) => ({ signer: address, name: '' }))
  return {
    chain: [first, nextVersion(first, { members, firstRound: MIDNIGHT_MS / INTERVAL_MS }, founders)],
    close,
    rows,
  }
}

function listVersions({ chain }: History): readonly unknown[] {
  return chain.map(toSignedVersionJson)
}

async function writeCloses(history: History): Promise<string> {
  const { close } = history
  const reader = { getPricesByIds: async () => [{ attestation: close }], timestamps: undefined }
  const range = { first: DAY, last: DAY, records: [], closeIds: new Map([[DAY, close.id]]) }
  const proof = await createDailyClosesProof(reader as unknown as PriceReader, range, { network: NETWORK, pair: PAIR })
  return createClosesPage(proof, { nowMs: NOW_MS, versions: listVersions(history) })
}

function toOptions(trust: object): PriceOptions {
  return { ...trust, nodes: ['http://node'] } as unknown as PriceOptions
}

/** Starts a node that serves the history, and returns a function that values one payment with the given options of the client. */
function servePayments(t: TestContext, history: History) {
  const run = simulateNodes(t, { node: { rows: history.rows, versions: listVersions(history) } }, NOW_MS)
  return {
    readLatest: (trust: object) => run(latestPrice(PAIR, toOptions(trust))),
    writePayments: async (trust: object): Promise<string> => {
      const file = { name: 'payments.csv', bytes: new TextEncoder().encode(PAYMENTS_CSV) }
      const files = await readPaymentFiles([file], { base: 'ETH', nowMs: NOW_MS, answers: { timezone: 'UTC' } })
      const { proof } = await run(valuePayments(files, { pair: PAIR, client: toOptions(trust) }))
      return createMomentsPage(proof ?? assert.fail('no proof'), { nowMs: NOW_MS, versions: listVersions(history) })
    },
  }
}

async function getOutcome(file: string, trust: TrustSettings): Promise<object> {
  const result = await check(file, trust)
  if (result.status === 'invalid') return { status: result.status, message: result.message }
  const signers = result.kind === 'price' ? result.price.signers : [...getListSigners(result.list)]
  return { status: result.status, signers: signers.toSorted(), mayBeBackdated: result.verdict.mayBeBackdated === true }
}

const NETWORKS = [
  [1, 1],
  [2, 2],
  [2, 3],
  [3, 4],
  [4, 5],
  [5, 7],
] as const

describe('a file that an honest node has written', () => {
  for (const [quorum, size] of NETWORKS) {
    const outages: Incident[] = quorum < size ? ['a signer missed the newest price', 'a signer missed the price'] : []
    for (const incident of ['nothing happened', ...outages, 'a member was replaced'] as const) {
      it(`is valid and has all signatures, if ${incident} in a network of ${quorum} of ${size}`, async (t) => {
        const history = createHistory(quorum, size, incident)
        const { chain, close } = history
        const newest = chain.at(-1) ?? assert.fail()
        const { entries } = getVersionSettings(newest.version).signers
        const { writePayments } = servePayments(t, history)

        // Without --threshold, a user gets the default quorum of 3, which small and large networks can't use.
        const minimum = quorum >= 3 && size <= 5 ? undefined : quorum
        const signers = entries.map(formatSignerEntry)
        const files = {
          receipt: createReceipt(close, { disputed: false, versions: listVersions(history) }),
          json: JSON.stringify(createPriceProof(close, 'prices')),
          closes: await writeCloses(history),
          'payments with a pin': await writePayments({ pin: newest.id }),
          'payments with signers': await writePayments({ network: NETWORK, signers, minimum }),
        }

        const expected = {
          status: 'valid',
          signers: [...close.signatures.keys()].toSorted(),
          mayBeBackdated: incident === 'a member was replaced' && quorum === size,
        }
        for (const [kind, file] of Object.entries(files)) {
          assert.deepEqual(await getOutcome(file, trustVersions(chain)), expected, kind)
        }
        const listed = { signers: entries, minimumSigners: quorum, intervalMs: INTERVAL_MS }
        assert.deepEqual(await getOutcome(files['payments with signers'], listed), expected)
      })
    }
  }

  it('has the signatures of signers that its writer has not listed, although the client never returns those', async (t) => {
    const history = createHistory(4, 4, 'nothing happened')
    const allSigners = [...history.close.signatures.keys()]
    const trust = { network: NETWORK, signers: allSigners.slice(0, 3) }
    const { writePayments, readLatest } = servePayments(t, history)

    const outcome = await getOutcome(await writePayments(trust), trustVersions(history.chain))
    assert.deepEqual(outcome, { status: 'valid', signers: allSigners.toSorted(), mayBeBackdated: false })
    const { signatures } = await readLatest(trust)
    assert.deepEqual(
      signatures.map(({ signer }) => signer),
      trust.signers.toSorted(),
    )
  })

  it("has no stranger's signature if its writer has a fingerprint", async (t) => {
    const history = createHistory(3, 4, 'a signer missed the price')
    const { close, rows, chain } = history
    const extra = attest(close.statement, ...testSigners(9).slice(-1)).signatures
    const padded = { ...close, signatures: new Map([...close.signatures, ...extra]) }
    const { writePayments } = servePayments(t, { ...history, rows: [...rows.slice(0, -1), padded] })

    const outcome = await getOutcome(await writePayments({ pin: chain[0]?.id }), trustVersions(chain))
    assert.deepEqual(outcome, {
      status: 'valid',
      signers: [...close.signatures.keys()].toSorted(),
      mayBeBackdated: false,
    })
  })
})
