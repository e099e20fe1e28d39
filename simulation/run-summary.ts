import { createRandomStreams } from './runtime/random-streams.ts'
import type { ScenarioOptions } from './scenario.ts'
import { MAX_DAY_SIGNERS, type DaySimulationResult, simulateDays } from './days/day-simulation.ts'
import { simulate, type SimulationOptions, type SimulationResult } from './simulation.ts'
import { type Invariant, Violation } from './checks/violation.ts'

/** The result of a run as plain data, which worker threads can send. */
export interface RunSummary extends Omit<SimulationResult, 'scenario' | 'violation'> {
  readonly options: ScenarioOptions
  readonly violation:
    | { readonly invariant: Invariant; readonly message: string; readonly cause: string | undefined }
    | undefined
  readonly tables: 'shared' | 'own'
  /** How many signers were dishonest. */
  readonly dishonest: number
  readonly isDisputable: boolean
  readonly minimumSigners: number
  readonly maximumSigners: number
  readonly intervalMs: number
  readonly quietPeriodMs: number
  readonly pairs: number
  readonly signedDays: DaySimulationResult
}

/** Runs one scenario. */
export async function runScenario(options: ScenarioOptions, how: SimulationOptions = {}): Promise<RunSummary> {
  const { scenario, violation: found, ...rest } = await simulate(options, how)
  const signedDays = found === undefined ? await signDays(options) : NO_DAYS
  const violation = signedDays instanceof Violation ? signedDays : found
  const { constants, tables, dishonest, isDisputable } = scenario
  const { minimumSigners, maximumSigners, intervalMs, quietPeriodMs } = constants
  return {
    ...rest,
    options,
    tables,
    dishonest,
    isDisputable,
    minimumSigners,
    maximumSigners,
    intervalMs,
    quietPeriodMs,
    pairs: constants.pairs.length,
    signedDays: signedDays instanceof Violation ? NO_DAYS : signedDays,
    violation: violation && {
      invariant: violation.invariant,
      message: violation.message,
      cause: violation.cause instanceof Error ? violation.cause.stack : undefined,
    },
  }
}

const NO_DAYS: DaySimulationResult = { days: 0, unsigned: 0 }

async function signDays({ seed, nodes, days = 0, faults }: ScenarioOptions): Promise<DaySimulationResult | Violation> {
  const signers = Math.min(nodes, MAX_DAY_SIGNERS)
  const dishonest = faults.includes('dishonest') ? Math.ceil(signers / 3) - 1 : 0
  try {
    return days === 0
      ? NO_DAYS
      : await simulateDays(createRandomStreams(seed)('days'), { days, signers, dishonest, faults })
  } catch (error) {
    if (error instanceof Violation) return error
    throw error
  }
}
