import { type Invariant, Violation } from './checks/violation.ts'
import { type DaySimulationResult, MAX_DAY_SIGNERS, simulateDays } from './days/day-simulation.ts'
import { createRandomStreams } from './runtime/random-streams.ts'
import type { ScenarioOptions } from './scenario.ts'
import { type SimulationOptions, type SimulationResult, simulate } from './simulation.ts'

const NO_DAYS: DaySimulationResult = { days: 0, unsignedDays: 0 }

interface ViolationSummary {
  readonly invariant: Invariant
  readonly message: string
  /** The stack trace of the error that caused the violation, if there was one. */
  readonly cause: string | undefined
}

/** The outcome and the parameters of one seed, as plain data that a worker thread can send. */
export interface RunSummary extends Omit<SimulationResult, 'scenario' | 'violation'> {
  readonly options: ScenarioOptions
  readonly violation: ViolationSummary | undefined
  readonly signedDays: DaySimulationResult

  // The remaining fields come from the `Scenario`.
  readonly tables: 'shared' | 'own'
  readonly dishonest: number
  readonly isDisputable: boolean
  readonly minimumSigners: number
  readonly maximumSigners: number
  readonly intervalMs: number
  readonly quietPeriodMs: number
  readonly pairCount: number
}

/** Runs one seed: first the simulation of prices, and if that passes, the separate simulation of signed days. */
export async function runScenario(
  options: ScenarioOptions,
  simulationOptions: SimulationOptions = {},
): Promise<RunSummary> {
  const { scenario, violation: priceViolation, ...totals } = await simulate(options, simulationOptions)

  let violation = priceViolation
  let signedDays = NO_DAYS
  try {
    if (violation === undefined) signedDays = await runDaySimulation(options)
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    violation = error
  }

  const { settings, tables, dishonest, isDisputable } = scenario
  const { minimumSigners, maximumSigners, intervalMs, quietPeriodMs } = settings
  return {
    ...totals,
    options,
    violation: violation && summarizeViolation(violation),
    signedDays,
    tables,
    dishonest,
    isDisputable,
    minimumSigners,
    maximumSigners,
    intervalMs,
    quietPeriodMs,
    pairCount: settings.pairs.length,
  }
}

async function runDaySimulation({ seed, nodes, days = 0, faults }: ScenarioOptions): Promise<DaySimulationResult> {
  if (days === 0) return NO_DAYS
  const signers = Math.min(nodes, MAX_DAY_SIGNERS)
  // Signed days are safe as long as fewer than a third of the signers are dishonest.
  const maxDishonest = Math.ceil(signers / 3) - 1
  const dishonest = faults.includes('dishonest') ? maxDishonest : 0
  return simulateDays(createRandomStreams(seed)('days'), { days, signers, dishonest, faults })
}

function summarizeViolation({ code, message, cause }: Violation): ViolationSummary {
  return { invariant: code, message, cause: cause instanceof Error ? cause.stack : undefined }
}
