import { Violation } from '../checks/violation.ts'
import { simulateDays } from '../days/day-simulation.ts'
import { simulateMembersLiar } from '../members/driver-simulation.ts'
import { createRandomStreams } from '../runtime/random-streams.ts'
import { ALL_FAULTS } from '../scenario.ts'

export const AGREEMENTS = ['members', 'days'] as const
export type AgreementName = (typeof AGREEMENTS)[number]

const DAYS_SCENARIO = { days: 3, signers: 4, dishonest: 1, faults: ALL_FAULTS }

/**
 * Runs three honest signers against the liar, in the agreement on network versions or in the agreement on signed days.
 *
 * @returns the first violation, if there is one
 */
export async function simulateAgreementLiar(agreement: AgreementName, seed: number): Promise<Violation | undefined> {
  const random = createRandomStreams(seed)(agreement)
  try {
    if (agreement === 'members') await simulateMembersLiar(random)
    else await simulateDays(random, DAYS_SCENARIO)
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error
    throw error
  }
}
