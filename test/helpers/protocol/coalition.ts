import { ArchiveVerifier } from '../../../src/addons/archive/archive.ts'
import { PriceError, prices } from '../../../src/client/index.ts'
import { isInvalidData } from '../../../src/lib/errors.ts'
import { isErr } from '../../../src/lib/result.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { DAY_INDEX_PATH, VERSIONS_PATH, createDayIndex } from '../../../src/protocol/days/day-files.ts'
import type { SignedDay } from '../../../src/protocol/days/day-record.ts'
import { getVersionChange } from '../../../src/protocol/members/network-version.ts'
import { buildPinnedChain } from '../../../src/protocol/members/pinned-chain.ts'
import { toSignedVersionJson } from '../../../src/protocol/members/version-json.ts'
import type { RulesByRound } from '../../../src/protocol/price-rules.ts'
import { type ListedResult, type PriceList, evaluatePriceList } from '../../../src/protocol/proofs/price-list.ts'
import { verifyClosesProof } from '../../../src/protocol/proofs/verify-daily-closes.ts'
import { verifyMomentsProof } from '../../../src/protocol/proofs/verify-moments.ts'
import { type PriceVerdict, evaluatePrice, verifySignedPrice } from '../../../src/protocol/proofs/verify-price.ts'
import { listSignatures } from '../../../src/protocol/statement.ts'
import { createRulesByRound } from '../../../src/protocol/trust/round-rules.ts'
import { trustVersions } from '../../../src/protocol/trust/trust.ts'
import { toPriceFields } from '../addons/receipts/price-files.ts'
import { nextVersion } from '../agreements/members/version-chains.ts'
import {
  FEED,
  INDEX_SETTINGS,
  type RecordProofs,
  createClose,
  proveByRecord,
  signEmptyDay,
  toSignedRecord,
} from './forged-records.ts'
import {
  CHANGE_DAY,
  type Keys,
  type MemberHistory,
  NEWEST_DAY,
  NEW_DAY,
  OLD_DAY,
  ROUNDS_PER_DAY,
} from './member-histories.ts'
import { testCurve } from './statements.ts'

/** Whether each verifier has accepted a forgery. */
export type Verdicts = Readonly<Record<string, boolean>>

const FALSE_PRICE = '9999'

/** The holders of some keys. Each method signs a forgery, and shows it to verifiers that have the newest fingerprint. */
export class Coalition {
  readonly #keys: Keys
  readonly #history: MemberHistory
  readonly #rules: RulesByRound
  readonly #realDays: readonly SignedDay[]
  readonly #newestRealDay: SignedDay

  /** @param keys - retired keys first, and new keys last */
  constructor(keys: Keys, history: MemberHistory) {
    this.#keys = keys
    this.#history = history
    this.#rules = createRulesByRound(history.versions)
    this.#realDays = [signEmptyDay(OLD_DAY, [], []), signEmptyDay(NEW_DAY, [], [])]
    this.#newestRealDay = signEmptyDay(NEWEST_DAY, history.current.keys, this.#realDays)
  }

  signPrice(day: number): PriceVerdict {
    // The proposer has to be a signer on that day.
    const close = createClose(day, FALSE_PRICE, day < CHANGE_DAY ? this.#keys : this.#keys.toReversed())
    return evaluatePrice(verifySignedPrice({ ...close, signatures: listSignatures(close.signatures) }), this.#rules)
  }

  /** Puts a price of `day` into a record of `recordDay`, for which the record of `signedDay` vouches. */
  async signRecord(
    day: number,
    { recordDay = day, signedDay = recordDay }: { recordDay?: number; signedDay?: number } = {},
  ): Promise<Verdicts> {
    const proofs = proveByRecord(createClose(day, FALSE_PRICE), { signers: this.#keys, recordDay, signedDay })
    return {
      receipt: await accepts(() => evaluatePrice(verifySignedPrice(proofs.receipt), this.#rules).problem === undefined),
      closes: await accepts(() => this.#evaluate(verifyClosesProof(proofs.closes)) === 'proven'),
      payments: await accepts(() => this.#evaluate(verifyMomentsProof(proofs.payments)) === 'proven'),
      archive: await accepts(() => this.#verifyArchive(proofs)),
      client: await accepts(() => this.#returnsFalsePrice(day, [proofs.files])),
    }
  }

  /** Signs a rival record of the old day, for a client that also has the real index, but none of the real day files. */
  async contradictIndex(signedDay: number): Promise<Verdicts> {
    const { files } = proveByRecord(createClose(OLD_DAY, FALSE_PRICE), {
      signers: this.#keys,
      recordDay: OLD_DAY,
      signedDay,
    })
    const honest = { [DAY_INDEX_PATH]: createDayIndex([...this.#realDays, this.#newestRealDay], INDEX_SETTINGS) }
    return { client: await accepts(() => this.#returnsFalsePrice(OLD_DAY, [files, honest])) }
  }

  /** Copies the newest real history into a record of `signedDay`, which suggests that the new day has no record. */
  denyRecord(signedDay: number): Verdicts {
    const records = [signEmptyDay(signedDay, this.#keys, this.#realDays), this.#newestRealDay]
    const close = createClose(NEW_DAY, '3000', this.#history.current.keys)
    const unsigned = records.map(({ record }, signedBy) => ({ record, historyPath: [], signedBy }))
    const days = [{ day: NEW_DAY, close: toPriceFields(close), signatures: listSignatures(close.signatures), unsigned }]
    return {
      closes: this.#evaluate(verifyClosesProof({ ...FEED, signed: records.map(toSignedRecord), days })) === 'no-record',
    }
  }

  /** Signs the change again with each delay. Unlike the others, this verifier has the old fingerprint. */
  postponeChange(delaysInDays: readonly number[]): Verdicts {
    const [first, real] = this.#history.versions
    const repeats = delaysInDays.map((delay) => {
      const start = { number: real.version.number + delay, firstRound: (CHANGE_DAY + delay) * ROUNDS_PER_DAY }
      return nextVersion(first, { ...getVersionChange(real.version), ...start }, this.#keys)
    })
    const chain = buildPinnedChain(testCurve, [first, real, ...repeats].map(toSignedVersionJson), first.id)
    return { versions: !isErr(chain) && chain.at(-1)?.id !== real.id }
  }

  #evaluate(list: PriceList): ListedResult | undefined {
    return evaluatePriceList(list, this.#rules).results[0]
  }

  async #verifyArchive({ index, dayFile }: RecordProofs): Promise<boolean> {
    const verifier = new ArchiveVerifier(FEED.network, trustVersions(this.#history.versions))
    await verifier.verifyDayFile(FEED.pair, dayFile.record.day, JSON.stringify(dayFile))
    return verifier.verifyIndex(index).unprovenDays.length === 0
  }

  async #returnsFalsePrice(day: number, archives: readonly RecordProofs['files'][]): Promise<boolean> {
    const { versions } = this.#history
    const nodes = archives.map((_, index) => `http://archive${index}`)
    const fetch = async (url: string): Promise<Response> => {
      const { origin, pathname } = new URL(url)
      const path = pathname.slice(1)
      const file = path === VERSIONS_PATH ? versions.map(toSignedVersionJson) : archives[nodes.indexOf(origin)]?.[path]
      return file === undefined ? new Response(null, { status: 404 }) : Response.json(file)
    }
    const found = await prices(FEED.pair, new Date(day * DAY_MS), new Date((day + 1) * DAY_MS), {
      nodes,
      pin: versions[1].id,
      fetch,
    })
    return found.some(({ price }) => price === FALSE_PRICE)
  }
}

async function accepts(verify: () => boolean | Promise<boolean>): Promise<boolean> {
  try {
    return await verify()
  } catch (error) {
    if (isInvalidData(error) || error instanceof PriceError) return false
    throw error
  }
}
