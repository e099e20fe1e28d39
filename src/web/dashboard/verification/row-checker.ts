import { createSerialQueue } from '../../../lib/async.ts'
import { RecentMap } from '../../../lib/recent-map.ts'
import { formatError, fetchJson } from '../state/api-client.ts'
import type { Network, PriceJson, RoundPrice, ProvedPrice } from '../state/api-types.ts'
import type { RowResult, RowToVerify } from './verify-row.ts'
import type { WorkerRequest } from '../verify-worker.ts'

/** What the page shows of a row, and its proof if it has that. */
export type DisplayedRow = Pick<PriceJson, 'id' | 'pair' | 'price' | 'round' | 'observedTime'> &
  Partial<ProvedPrice> &
  Pick<RowToVerify, 'isPriceOfRound'>

/** The end of the verification of a row. */
export type CompletedCheck =
  | { readonly kind: 'checked'; readonly row: ProvedPrice; readonly result: RowResult }
  | { readonly kind: 'failed'; readonly reason: string; readonly result?: undefined }

export type RowCheck = CompletedCheck | { readonly kind: 'waiting'; readonly result?: undefined }

/** `true` for a valid row, and `false` for an invalid one; also for the style sheet. */
export function getCheckState(check: RowCheck): 'true' | 'false' | 'waiting' | 'failed' {
  return check.kind === 'checked' ? `${check.result.fault === undefined}` : check.kind
}

interface Entry {
  readonly shown: DisplayedRow
  readonly done: PromiseWithResolvers<CompletedCheck>
  check: RowCheck
}

const MAX_CACHED_CHECKS = 500

export type RowChecker = ReturnType<typeof createRowChecker>

/**
 * Loads the proofs of rows and verifies them in a worker, in the order in which they are shown.
 *
 * @param pin - the hash of a version of the network that the reader trusts; null: the constants that the node reports
 * @param reported - what the node reports of the network
 */
export function createRowChecker(pin: string | null, reported: () => Network | null, onChecked: () => void) {
  const worker = new Worker(new URL('./verify-worker.js', import.meta.url), { type: 'module' })
  const entries = new RecentMap<string, Entry>({ limit: MAX_CACHED_CHECKS })
  const inTurn = createSerialQueue()
  let waiting: Entry[] = []
  /** The newest version of the network when its versions were loaded; undefined before. */
  let loadedVersion: string | null | undefined

  /** The first call starts the verification of the row. */
  function entryOf(shown: DisplayedRow): Entry {
    const key = JSON.stringify(shown)
    const known = entries.get(key)
    if (known !== undefined) return known
    const entry: Entry = { shown, done: Promise.withResolvers(), check: { kind: 'waiting' } }
    entries.set(key, entry)
    waiting.push(entry)
    void inTurn(verifyNext)
    return entry
  }

  /** Verifies a row before all others. */
  async function checkNow(shown: DisplayedRow): Promise<CompletedCheck> {
    const entry = entryOf(shown)
    waiting = waiting.toSorted((a, b) => Number(b === entry) - Number(a === entry))
    return entry.done.promise
  }

  /** Removes checks of rows from before this time that had no signed record of their day, since there is one now. */
  function forgetUnsigned(beforeMs: number): void {
    for (const [key, { check, shown }] of entries) {
      const isUnsigned = check.kind === 'checked' && check.result.role === undefined
      if (isUnsigned && Date.parse(shown.observedTime) < beforeMs) entries.delete(key)
    }
  }

  /** Removes failed checks, so that they are repeated, and versions, of which there may be newer ones. */
  function forgetFailures(): void {
    loadedVersion = undefined
    for (const [key, { check }] of entries) if (check.kind === 'failed') entries.delete(key)
  }

  async function verifyNext(): Promise<void> {
    const entry = waiting.shift()
    if (entry === undefined) return
    entry.check = await verify(entry.shown).catch((error: unknown): CompletedCheck => {
      return { kind: 'failed', reason: `The proof could not be loaded: ${formatError(error)}.` }
    })
    entry.done.resolve(entry.check)
    onChecked()
  }

  /** Each row is verified by the version of its round; by the constants if there are no versions. */
  async function verify(shown: DisplayedRow): Promise<CompletedCheck> {
    const network = reported()
    const version = network?.version?.id ?? null
    const trusted = pin ?? version
    if (trusted !== null && loadedVersion !== version) {
      const versions = await fetchJson<readonly unknown[]>('/v1/network/versions')
      const verified = await ask<readonly unknown[]>({ pin: trusted, versions, known: loadStoredVersions(trusted) })
      if (pin !== null && verified.length > 0) storeVersions({ pin, versions: verified })
      loadedVersion = version
    }
    const constants = network?.constants && { ...network.constants, network: network.network, signers: network.signers }
    const row = await loadRow(shown)
    return { kind: 'checked', row, result: await ask<RowResult>({ row, constants: constants ?? null }) }
  }

  async function ask<Answer>(request: WorkerRequest): Promise<Answer> {
    return new Promise((resolve, reject) => {
      worker.addEventListener('message', ({ data }: MessageEvent<Answer>) => resolve(data), { once: true })
      worker.addEventListener('error', () => reject(new Error('the verification failed')), { once: true })
      worker.postMessage(request)
    })
  }

  return {
    pin,
    check: (shown: DisplayedRow): RowCheck => entryOf(shown).check,
    checkNow,
    forgetUnsigned,
    forgetFailures,
  }
}

/** What the page shows is verified, not what the node returns now. */
async function loadRow(shown: DisplayedRow): Promise<RowToVerify> {
  if (hasProof(shown)) return shown
  return { ...(await fetchJson<ProvedPrice>(`/v1/prices/${encodeURIComponent(shown.id)}`)), ...shown }
}

/** Only prices that are not in the database come with their proof. */
function hasProof<Row extends object>(row: Row): row is Row & ProvedPrice {
  return 'proof' in row
}

/** The row that a round has its price from. */
export function roundToRow({ id, pair, price, round, time, unstored }: RoundPrice): DisplayedRow {
  const proved = unstored?.find((each) => each.id === id)
  return { ...proved, id, pair, price, round, observedTime: time, isPriceOfRound: true }
}

/** A committed statement as a list shows it. Its signers can still change until the round is final. */
export function priceToRow(shown: PriceJson | ProvedPrice): DisplayedRow {
  if (hasProof(shown)) return shown
  const { id, pair, price, round, observedTime, proposer } = shown
  return { id, pair, price, round, observedTime, proposer }
}

const VERSIONS_STORAGE_KEY = 'gossip-price-versions'

interface StoredVersions {
  readonly pin: string
  readonly versions: readonly unknown[]
}

/** The versions of a network that this browser has verified by a pinned one: older ones that contradict them do not count. */
function loadStoredVersions(pin: string): readonly unknown[] {
  try {
    const known = JSON.parse(localStorage.getItem(VERSIONS_STORAGE_KEY) ?? 'null') as StoredVersions | null
    return known?.pin === pin ? known.versions : []
  } catch {
    // Storage is disabled.
    return []
  }
}

function storeVersions(known: StoredVersions): void {
  try {
    localStorage.setItem(VERSIONS_STORAGE_KEY, JSON.stringify(known))
  } catch {
    // They are verified again at the next visit.
  }
}
