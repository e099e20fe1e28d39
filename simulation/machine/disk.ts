import type { PendingRowStore } from '../../src/core/consensus/pending-rows.ts'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import type { SigningHistory } from '../../src/core/consensus/signer.ts'
import { type Slot, type Attestation, type Round, type StatementId, getSlotKey } from '../../src/protocol/statement.ts'

/** A fault during a write. */
export type WriteFault = 'crash-before' | 'crash-within' | 'crash-after' | 'full'

/** The process was killed; its remaining code has no effect. */
export class KilledError extends Error {
  override readonly name = 'KilledError'
}

export class DiskFullError extends Error {
  override readonly name = 'DiskFullError'
}

export interface DiskOptions {
  /** Called before every write. */
  readonly writeFault: () => WriteFault | undefined
  /** Whether an interrupted write is applied; never in part. */
  readonly survives: () => boolean
  /** Kills the process that writes. */
  readonly kill: () => void
  /** Whether each write is synced. */
  readonly isSynced: boolean
}

interface DiskImage {
  readonly signed: Map<string, Attestation>
  readonly lowWater: Map<string, Round>
  readonly outbox: Map<StatementId, PriceRow>
  readonly parked: Map<StatementId, string>
  /** Rows that the table has answered for. */
  readonly written: Map<StatementId, PriceRow>
}

type Change = (image: DiskImage) => void

/**
 * The disk of a machine, as a database with a journal uses it. Writes are atomic, and durable after a sync; a power failure
 * loses the others.
 */
export class Disk {
  readonly #options: DiskOptions
  readonly #durable: DiskImage = emptyImage()
  /** The content that processes read. */
  #cached: DiskImage = emptyImage()
  #unsynced: Change[] = []
  #writes = 0

  constructor(options: DiskOptions) {
    this.#options = options
  }

  get writes(): number {
    return this.#writes
  }

  get image(): Readonly<DiskImage> {
    return this.#cached
  }

  /** The content after a power failure. */
  get durable(): Readonly<DiskImage> {
    return this.#durable
  }

  /** @throws {DiskFullError | KilledError} */
  write(change: Change): void {
    const writeFault = this.#options.writeFault()
    if (writeFault === 'full') throw new DiskFullError('the disk is full')
    this.#writes += 1
    if (writeFault === 'crash-before' || (writeFault === 'crash-within' && !this.#options.survives())) this.#die()
    change(this.#cached)
    this.#unsynced.push(change)
    if (this.#options.isSynced) this.sync()
    if (writeFault !== undefined) this.#die()
  }

  sync(): void {
    for (const change of this.#unsynced) change(this.#durable)
    this.#unsynced = []
  }

  /** Discards writes that were not synced. */
  losePower(): void {
    this.#unsynced = []
    this.#cached = copyOf(this.#durable)
  }

  eraseSigningHistory(): void {
    for (const { signed, lowWater } of [this.#cached, this.#durable]) {
      signed.clear()
      lowWater.clear()
    }
  }

  #die(): never {
    this.#options.kill()
    throw new KilledError('the process was killed while it wrote')
  }
}

/** A process's access to the disk. */
export interface DiskHandle {
  readonly disk: Disk
  readonly isAlive: () => boolean
}

export function createSigningHistory({ disk, isAlive }: DiskHandle): SigningHistory {
  const write = (change: Change): void => {
    if (!isAlive()) throw new KilledError('the process is gone')
    disk.write(change)
  }
  return {
    completeFromMs: 0,
    findSignedInSlot: (slot) => disk.image.signed.get(keyOf(slot))?.id,
    getLowWaterMark: (slot) => disk.image.lowWater.get(lineOf(slot)) ?? (-1 as Round),
    record(attestations) {
      for (const { id, statement } of attestations) {
        const before = disk.image.signed.get(getSlotKey(statement))
        if (before !== undefined && before.id !== id)
          throw new Error(`another statement of the slot of ${id} is signed already`)
      }
      const kept = attestations.map((attestation) => ({ ...attestation, signatures: new Map(attestation.signatures) }))
      write(({ signed }) => {
        for (const attestation of kept) signed.set(getSlotKey(attestation.statement), attestation)
      })
    },
    loadSince: (network, round) =>
      [...disk.image.signed.values()].filter(
        ({ statement }) => statement.network === network && statement.round >= round,
      ),
    forgetBefore(network, round) {
      write(({ signed, lowWater }) => {
        for (const [key, { statement }] of signed) {
          if (statement.network !== network || statement.round >= round) continue
          signed.delete(key)
          const line = lineOf(statement)
          lowWater.set(line, Math.max(statement.round, lowWater.get(line) ?? -1) as Round)
        }
      })
    },
  }
}

export function createPendingRowStore(
  { disk, isAlive }: DiskHandle,
  onStored: (row: PriceRow) => void,
): PendingRowStore {
  return {
    loadWaiting: () =>
      [...disk.image.outbox.values()]
        .filter(({ attestation: { id } }) => !disk.image.parked.has(id))
        .toSorted((a, b) => a.attestation.statement.observedAt - b.attestation.statement.observedAt),
    findLost: ({ fromMs, untilMs }, present, limit) =>
      [...disk.image.written.values()]
        .filter(({ attestation: { id, statement } }) => {
          return statement.observedAt >= fromMs && statement.observedAt < untilMs && !present.has(id)
        })
        .slice(0, limit),
    countParked: () => disk.image.parked.size,
    write({ keep, release, park }) {
      if (!isAlive()) throw new KilledError('the process is gone')
      const kept = [...keep]
      const released = [...release]
      const aside = new Map(park)
      disk.write(({ outbox, parked, written }) => {
        for (const row of kept) outbox.set(row.attestation.id, row)
        for (const row of released) {
          const { id } = row.attestation
          written.set(id, { ...row })
          outbox.delete(id)
          parked.delete(id)
        }
        for (const [id, reason] of aside) if (outbox.has(id)) parked.set(id, reason)
      })
      for (const row of kept) onStored(row)
    },
  }
}

/** The same key as `getSlotKey`. */
function keyOf({ network, pair, round, proposer }: Slot): string {
  return `${network}/${pair}/${round}/${proposer}`
}

function lineOf({ network, pair, proposer }: Omit<Slot, 'round'>): string {
  return `${network}/${pair}/${proposer}`
}

function emptyImage(): DiskImage {
  return { signed: new Map(), lowWater: new Map(), outbox: new Map(), parked: new Map(), written: new Map() }
}

function copyOf({ signed, lowWater, outbox, parked, written }: DiskImage): DiskImage {
  return {
    signed: new Map(signed),
    lowWater: new Map(lowWater),
    outbox: new Map(outbox),
    parked: new Map(parked),
    written: new Map(written),
  }
}
