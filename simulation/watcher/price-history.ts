import type { Address } from '../../src/protocol/address.ts'
import { toHex } from '../../src/protocol/hex.ts'
import type { Round, Signature } from '../../src/protocol/statement.ts'
import { computeStatementId, toPriceTypedData } from '../../src/protocol/typed-data.ts'
import type { Price } from '../../src/protocol/price.ts'
import { type Period, type WatcherScenario, includesRound } from './watcher-scenario.ts'

export const NETWORK = 'simulation'
export const PAIR = 'ETH-USD'
export const SIGNERS = ['1', '2', '3', '4'].map((digit) => `0x${digit.repeat(40)}` as Address)
/** Each signer proposes a higher price than the one before, and the price of a round is the lower median. */
const MEDIAN_SIGNER_INDEX = 1

const ROUND_ZERO_MS = Date.UTC(2026, 0, 1)
const QUIET_PERIOD_MS = 4_000
/** The network is older than any backlog or hole by at least this many rounds. */
const EARLIER_ROUNDS = 40
/** Once the faults have ended and the program has worked through its backlog, the watcher gets this long to recover. */
const RECOVERY_MS = 300_000

export interface Row {
  readonly round: number
  readonly signerIndex: number
  readonly observedAtMs: number
  /** When a healthy node writes the row. */
  readonly writtenAtMs: number
  /** The row as an item of `/v1/prices?proof=true`, with only the fields that the client reads. */
  readonly json: string
  /** The same with an invalid signature. */
  readonly forgedJson: string
}

/** The times of a scenario, and all rows that its network signs. Rounds are counted as in the scenario. */
export class PriceHistory {
  /** When the watcher starts. Healthy nodes have just written round 0. */
  readonly startMs = ROUND_ZERO_MS + QUIET_PERIOD_MS + 3_000
  /** When the program aborts. */
  readonly endMs: number
  readonly firstRound: number
  readonly lastRound: number
  /** The number that the client sees for round 0. */
  readonly roundOffset: number
  /** Newest first, as nodes list them. */
  readonly rows: Row[] = []
  /** The id of each round's price, once all of its rows are there. */
  readonly finalIds = new Map<number, string>()
  readonly #intervalMs: number

  constructor({ intervalMs, faultRounds, halt, backlog = 0, workMs, abortAfterMs }: WatcherScenario) {
    this.#intervalMs = intervalMs
    this.roundOffset = ROUND_ZERO_MS / intervalMs
    const recoveredMs = this.getStartMs(faultRounds) + backlog * workMs + RECOVERY_MS
    this.endMs = abortAfterMs === undefined ? recoveredMs : this.startMs + abortAfterMs
    this.firstRound = -backlog - EARLIER_ROUNDS
    this.lastRound = this.getRoundAt(this.endMs)

    for (let round = this.firstRound; round <= this.lastRound; round++) {
      if (!includesRound(halt, round)) this.#addRound(round)
    }
    this.rows.reverse()
  }

  getStartMs(round: number): number {
    return ROUND_ZERO_MS + round * this.#intervalMs
  }

  getRoundAt(timeMs: number): number {
    return Math.floor((timeMs - ROUND_ZERO_MS) / this.#intervalMs)
  }

  isDuring(period: Period | undefined, timeMs: number): boolean {
    return includesRound(period, this.getRoundAt(timeMs))
  }

  #addRound(round: number): void {
    for (const [signerIndex, proposer] of SIGNERS.entries()) {
      const observedAtMs = this.getStartMs(round) + signerIndex
      const statement = {
        network: NETWORK,
        pair: PAIR,
        price: (BigInt(3_000 + signerIndex) * 10n ** 18n) as Price,
        round: (this.roundOffset + round) as Round,
        observedAt: observedAtMs,
        source: 'simulated',
        proposer,
      }
      const id = computeStatementId(statement)
      const typedData = { message: toPriceTypedData(statement).message }
      const formatRow = (actualSigner: string): string => {
        const signatures = [{ signer: proposer, signature: createStubSignature(actualSigner) }]
        return JSON.stringify({ id, network: NETWORK, round: statement.round, proof: { id, typedData, signatures } })
      }

      const writtenAtMs = this.getStartMs(round) + QUIET_PERIOD_MS
      const forgedJson = formatRow(`0x${'f'.repeat(40)}`)
      this.rows.push({ round, signerIndex, observedAtMs, writtenAtMs, json: formatRow(proposer), forgedJson })
      if (signerIndex === MEDIAN_SIGNER_INDEX) this.finalIds.set(round, id)
    }
  }
}

/** Real signatures would take nearly all of a run's time. A stub is well-formed, and starts with its signer's address. */
function createStubSignature(signer: string): string {
  return `${signer}${'01'.repeat(44)}1b`
}

export function recoverStubSigner(_digest: Uint8Array, signature: Signature): Address {
  return toHex(signature.subarray(0, 20)) as Address
}
