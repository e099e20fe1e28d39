import { SIMULATION_START_MS } from './process-clock.ts'

/** Records the events of a run; the same seed has the same events. */
export interface Trace {
  record(who: string, what: string): void
  /** Hash of all events so far. */
  readonly digest: string
}

export interface TraceOptions {
  /** Virtual microseconds. */
  readonly nowUs: () => number
  /** Receives every line. */
  readonly write?: ((line: string) => void) | undefined
}

/** Computes two 32-bit FNV-1a hashes. */
export function createTrace({ nowUs, write }: TraceOptions): Trace {
  let [a, b] = [0x811c9dc5, 0x1234567]
  const mix = (text: string): void => {
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at)
      a = Math.imul(a ^ code, 0x01000193)
      b = Math.imul(b ^ code, 0x01000193) + 1
    }
  }
  return {
    record(who, what) {
      const atUs = nowUs()
      mix(`${atUs} ${who} ${what}`)
      write?.(`${formatTime(atUs)} ${who.padEnd(8)} ${what}`)
    },
    get digest() {
      return [a, b].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('')
    },
  }
}

/** As 01:02:03.456 since the beginning, which is 2025-01-01 00:00 UTC. */
function formatTime(atUs: number): string {
  return new Date(SIMULATION_START_MS + atUs / 1_000).toISOString().slice(5, 23).replace('T', ' ')
}
