// Checks simulation/model/agreement.pml with the Spin model checker. The model describes how a network's members agree on a change
// to its members or settings. The network "splits" if two conflicting changes both collect a quorum of signatures.

import { type Search, compileModel, runSearch } from './spin.ts'

interface Check extends Search {
  /** Overrides of the constants in the model. */
  readonly defines: readonly string[]
}

const CHECKS: readonly Check[] = [
  { name: '1 dishonest of 4 never splits (6 attempts, 2 changes)', defines: [], expectsCounterexample: false },
  {
    name: '1 dishonest of 4 never splits (5 attempts, 3 changes)',
    defines: ['ATTEMPTS=5', 'CHANGES=3'],
    expectsCounterexample: false,
  },
  {
    name: '2 dishonest of 7 with a quorum of 5 never split (3 attempts, 2 changes)',
    defines: ['HONEST=5', 'DISHONEST=2', 'QUORUM=5', 'ATTEMPTS=3'],
    expectsCounterexample: false,
  },
  {
    name: 'with the rules of release 0.5, 4 honest members never split (4 attempts, 2 changes)',
    defines: ['RELEASE_0_5', 'HONEST=4', 'DISHONEST=0', 'ATTEMPTS=4'],
    expectsCounterexample: false,
  },
  {
    name: 'with the rules of release 0.5, 1 dishonest of 4 splits the network',
    defines: ['RELEASE_0_5', 'ATTEMPTS=2'],
    expectsCounterexample: true,
  },
  {
    name: '1 dishonest of 5 with a quorum of 3 splits the network',
    defines: ['HONEST=4', 'ATTEMPTS=1'],
    expectsCounterexample: true,
  },
  {
    name: 'a member can complete a change after it has signed another one',
    defines: ['FIND_RELEASED_LOCK', 'ATTEMPTS=2'],
    expectsCounterexample: true,
  },
]

/** @returns for each check, whether it had the expected result */
export function runAgreementChecks(directory: string): readonly boolean[] {
  return CHECKS.map((check) => {
    const flags = check.defines.map((define) => `-D${define}`)
    compileModel(directory, 'agreement.pml', flags)
    return runSearch(directory, check)
  })
}
