import * as fc from 'fast-check'
import { generateInputs } from './mutations/generate-inputs.ts'
import type { Outcome, Target } from './target.ts'

/** This limit is generous, because other processes may be using the machine. */
const DEFAULT_MAX_DECODE_MS = 5_000

export interface FuzzOptions extends Pick<fc.Parameters, 'seed' | 'path' | 'numRuns' | 'interruptAfterTimeLimit'> {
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
  const { maxDecodeMs = DEFAULT_MAX_DECODE_MS, ...fastCheckOptions } = options
  const outcomes = new Map<Outcome, number>()
  const decode = target.createDecoder()

  const inputs = target.generateInputs?.() ?? generateInputs(target)
  const property = fc.asyncProperty(inputs, async (input) => {
    const startedAtMs = performance.now()
    const outcome = await decode(input)
    const elapsedMs = performance.now() - startedAtMs
    if (elapsedMs > maxDecodeMs) throw new Error(`decoding took ${Math.round(elapsedMs)} ms`)
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
  })
  const details = await fc.check(property, { ...fastCheckOptions, includeErrorInReport: true })
  return { outcomes, failure: fc.defaultReportMessage(details) }
}
