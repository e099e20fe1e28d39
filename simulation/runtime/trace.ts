import { SIMULATION_START_MS } from './process-clock.ts'

const FNV_OFFSET_BASIS = 0x811c9dc5
const FNV_PRIME = 0x01000193
/** An arbitrary value that makes the second hash differ from the first. */
const SECOND_OFFSET_BASIS = 0x1234567

/** The log of everything that happens in a run. `--trace` prints it. */
export interface Trace {
  /** @param subject - a node such as `n0`, or a part of the simulation such as `faults` */
  record(subject: string, message: string): void
  /** A hash of all lines so far. Two runs with the same seed must have the same digest. */
  readonly digest: string
}

export interface TraceOptions {
  /** Returns the virtual time. */
  readonly nowUs: () => number
  /** Receives every line. Without it, lines are only hashed. */
  readonly write?: ((line: string) => void) | undefined
}

/** The digest consists of two variants of the 32-bit FNV-1a hash, which is cheap enough to compute for every line. */
export function createTrace({ nowUs, write }: TraceOptions): Trace {
  let firstHash = FNV_OFFSET_BASIS
  let secondHash = SECOND_OFFSET_BASIS

  function updateHashes(text: string): void {
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index)
      firstHash = Math.imul(firstHash ^ code, FNV_PRIME)
      secondHash = Math.imul(secondHash ^ code, FNV_PRIME) + 1
    }
  }

  return {
    record(subject, message) {
      const atUs = nowUs()
      updateHashes(`${atUs} ${subject} ${message}`)
      write?.(`${formatTime(atUs)} ${subject.padEnd(8)} ${message}`)
    },
    get digest() {
      return formatHash(firstHash) + formatHash(secondHash)
    },
  }
}

function formatHash(hash: number): string {
  return (hash >>> 0).toString(16).padStart(8, '0')
}

/** Formats a virtual time as UTC without the year, for example `01-01 23:48:02.456`. */
function formatTime(atUs: number): string {
  const isoTime = new Date(SIMULATION_START_MS + atUs / 1_000).toISOString()
  return isoTime.slice('2025-'.length, -'Z'.length).replace('T', ' ')
}
