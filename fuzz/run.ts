import * as fc from 'fast-check'
import { generateInputs } from './mutations/generate-inputs.ts'
import type { Outcome, Target } from './target.ts'

/** This limit is generous, because other processes may be using the machine. */
const DEFAULT_MAX_DECODE_MS = 5_000

export interface FuzzOptions extends Pick<fc.Parameters, 'seed' | 'path' | 'numRuns'> {
  /** The time limit for the whole run. Reaching it is not a failure. */
  readonly timeLimitMs?: number
  /** The time limit for one input. */
  readonly maxDecodeMs?: number
}

export interface FuzzResult {
  /** The number of inputs with each outcome. */
  readonly outcomes: ReadonlyMap<Outcome, number>
  /** A report on the input that made the decoder throw, violate a rule or exceed the time limit, with a path to replay it. */
  readonly failure: string | undefined
}

/** Feeds generated inputs to a target's decoder, and stops at the first failure. */
export async function fuzz(target: Target, options: FuzzOptions): Promise<FuzzResult> {
  const { maxDecodeMs = DEFAULT_MAX_DECODE_MS, timeLimitMs = Infinity, ...fastCheckOptions } = options
  const outcomes = new Map<Outcome, number>()
  const decode = target.createDecoder()

  const inputs = target.generateInputs?.() ?? generateInputs(target)
  const deadlineMs = performance.now() + timeLimitMs
  const property = fc.property(inputs, async (input) => {
    const startedAtMs = performance.now()
    // This ends the run. The `interruptAfterTimeLimit` plugin would too, but it retains about 250 bytes per input.
    if (startedAtMs >= deadlineMs) throw new fc.PreconditionFailure(true)
    const outcome = await decode(input)
    const elapsedMs = performance.now() - startedAtMs
    if (elapsedMs > maxDecodeMs) throw new Error(`decoding took ${Math.round(elapsedMs)} ms`)
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
  })

  let hasInputFailed = false
  const recordFailure: fc.UniversalPlugin = () => ({
    onAllRunsComplete: ({ failed }) => {
      hasInputFailed = failed
    },
  })
  // `timeout` catches a decoder whose promise never settles, but misses one that blocks the event loop.
  const plugins = [fc.timeout(maxDecodeMs), recordFailure, fc.defaultReporter({ includeErrorInReport: true })]
  try {
    await fc.assert(property, { ...fastCheckOptions, plugins, noDefaultPlugins: true })
    return { outcomes, failure: undefined }
  } catch (error) {
    // Other errors, such as an invalid path or a bug in a mutation, are not the decoder's.
    if (!hasInputFailed || !(error instanceof Error)) throw error
    return { outcomes, failure: error.message }
  }
}
