import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { counted, enumerated } from '../lib/text.ts'
import {
  type DayIndex,
  dayFileText,
  dayIndexText,
  daysOf,
  historyOf,
  readDayIndex,
} from '../protocol/days/day-files.ts'
import { readRecord } from '../protocol/days/day-json.ts'
import { ONLY_FORMER_SIGNERS, signersFault } from '../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRules,
  dayText,
  daysBetween,
  recordId,
  recordsRoot,
} from '../protocol/days/day-record.ts'
import { type ListedDay, type PairOfDay, isCompleteDay, isWholeDay, verifyDay } from '../protocol/days/verify-day.ts'
import { chainFault } from '../protocol/members/version-chain.ts'
import { readChain, signedVersionJson, validSignatures } from '../protocol/members/version-json.ts'
import { listSignatures, possibleSeconds } from '../protocol/statement.ts'
import { type ValidationData, rulesOf } from './validation-data.ts'

/**
 * Verifies signed days as files, wherever they come from. Each file is made again from what was verified, so that nothing in it
 * can be anything else. All functions throw a RangeError when a file was changed or damaged.
 */

export interface VerifiedFile extends PairOfDay {
  readonly text: string
  readonly record: DayRecord
  /** Whether the pair has all rounds of the day. */
  readonly isWhole: boolean
}

export interface VerifiedIndex extends DayIndex {
  readonly text: string
  /** Whose signatures count. */
  readonly rules: DayRules
  /** The days that it does not prove yet, since most of their signers have left. */
  readonly unproven: readonly DayNumber[]
}

/** Whether these files have all prices of their day. */
export function isComplete(files: readonly VerifiedFile[]): boolean {
  return files[0] !== undefined && isCompleteDay(files[0].record.prices, files)
}

/** Reads the text of an index, which {@link ArchiveVerifier.verifyIndex} verifies. */
export function readIndex(text: string, network?: string): DayIndex {
  const json = parseJson(text)
  return readDayIndex(json, network ?? networkIn(json))
}

/** The files of days, and the index that proves them. */
export class ArchiveVerifier {
  readonly #network: string
  readonly #trusted: ValidationData
  /** The length of a round. Without that of a reader, it is the one of the first file: nobody has signed that of the index. */
  #intervalMs: number | undefined

  constructor(network: string, trusted: ValidationData) {
    this.#network = network
    this.#trusted = trusted
    this.#intervalMs = trusted.intervalMs
  }

  /** Makes an index again. */
  verifyIndex(listed: DayIndex): VerifiedIndex {
    const { curve } = loadSecp256k1()
    const intervalMs = this.#intervalMs ?? listed.intervalMs
    const rules = rulesOf(this.#trusted, this.#network, intervalMs)
    const unproven: DayNumber[] = []
    const signed = listed.signed.map(({ record, signatures: all }, place) => {
      const signatures = validSignatures(curve, recordId(record), all)
      const fault = signersFault(record, signatures.keys(), rules)
      if (fault === ONLY_FORMER_SIGNERS && place > 0) unproven.push(record.day)
      else if (fault !== undefined) throw new RangeError(fault)
      if (listed.days[record.day] !== recordId(record)) throw new RangeError('it has another id for a signed record')
      return { record, signatures: listSignatures(signatures) }
    })
    const newest = signed[0]?.record
    // It contains the ids of records, and not their days.
    if (newest?.history !== recordsRoot(historyOf(listed)) || daysOf(listed).some((day) => day > newest.day)) {
      throw new RangeError('its days are not those that the newest record contains')
    }
    const index = { ...listed, intervalMs, signed }
    return { ...index, text: dayIndexText(index), rules, unproven }
  }

  /** Verifies the file of a pair. Whether its record counts depends on the index. */
  async file(pair: string, day: DayNumber, text: string): Promise<VerifiedFile> {
    const network = this.#network
    const { record: ownRecord, pairPath, rounds } = (parseJson(text) ?? {}) as Partial<ListedDay>
    const record = readRecord(ownRecord, network)
    if (record.day !== day || !Array.isArray(rounds) || rounds.length === 0 || !Array.isArray(pairPath)) {
      throw new RangeError('it has no prices of this day')
    }
    const prices = await verifyDay(record, { rounds, pairPath }, { pair })
    const [first] = prices
    if (first !== undefined) {
      const { round, observedAt } = first.statement
      const [shortest, longest] = possibleSeconds(round, observedAt)
      if (shortest === longest) this.#intervalMs ??= 1_000 * shortest
      const seconds = this.#intervalMs === undefined ? shortest : this.#intervalMs / 1_000
      if (seconds < shortest || seconds > longest)
        throw new RangeError(`its rounds last ${shortest} s, not ${seconds} s`)
    }
    const priceOf = new Map(prices.map(({ statement }) => [statement.round, statement]))
    const made = rounds.map(({ round, ids }) => {
      const statement = priceOf.get(round)
      if (statement === undefined) return { round, ids, price: null }
      const { price, observedAt, source, proposer } = statement
      return { round, ids, price: { price: `${price}`, observedAt: `${observedAt}`, source, proposer } }
    })
    const isWhole = this.#intervalMs === undefined || isWholeDay(day, rounds, { network, intervalMs: this.#intervalMs })
    return { text: dayFileText({ record, pairPath, rounds: made }), record, pair, rounds: made, isWhole }
  }
}

/** Makes the file with the versions of the network again. */
export function versionsText(text: string, trusted: ValidationData): string {
  const chain = readChain(loadSecp256k1().curve, parseJson(text))
  if ('fault' in chain) throw new RangeError(chain.fault)
  const newest = chain.at(-1)
  if (newest === undefined) return '[]'
  const { versions, network, signers, minimumSigners = 1 } = trusted
  const fault = chainFault(chain, { kind: 'version', id: newest.id })
  if (fault !== undefined) throw new RangeError(fault)
  if (versions !== undefined) {
    if (versions.at(-1)?.id !== newest.id) throw new RangeError('they do not follow from the pinned version')
  } else {
    if (network !== undefined && newest.version.network !== network) {
      throw new RangeError(`they are of ${newest.version.network}`)
    }
    const known = new Set(signers?.map(({ address }) => address))
    const count = [...newest.signatures.keys()].filter((signer) => signers === undefined || known.has(signer)).length
    if (count < minimumSigners) throw new RangeError(`${count} of your signers have signed the newest version`)
  }
  return JSON.stringify(chain.map(signedVersionJson))
}

/** Which days an archive has, and what it cannot prove, a phrase each. */
export function describeDays(index: VerifiedIndex): { readonly summary: string; readonly gaps: readonly string[] } {
  const { network, pairs, unproven } = index
  const namesOf = (days: readonly DayNumber[]): string => enumerated(days.map((day) => dayText(day, network)))
  const days = daysOf(index)
  const [newest, unsigned, ofFormer] = [days.slice(-1), daysBetween(days), unproven.toReversed()].map(namesOf)
  const gaps = [`prices after ${newest}`]
  if (ofFormer !== '') gaps.unshift(`${ofFormer}, which former members have signed, until a later record contains them`)
  if (unsigned !== '') gaps.unshift(`${unsigned}, without a signed record`)
  return { summary: `${counted(days.length, 'day')} of ${enumerated(pairs)} in ${network}, until ${newest}`, gaps }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new RangeError('it is no JSON')
  }
}

/** The name that most members of an index have: one of them can be damaged. */
function networkIn(json: unknown): string | undefined {
  const { network, signed } = (json ?? {}) as Partial<DayIndex>
  const names = [network, ...(Array.isArray(signed) ? signed : []).map((each) => each?.record?.network as unknown)]
  const countOf = (name: unknown): number => names.filter((each) => each === name).length
  return names.toSorted((a, b) => countOf(b) - countOf(a))[0] as string | undefined
}
