import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { NO_LOCK } from '../src/members/certificates.ts'
import type { AgreementOptions, SigningTask } from '../src/members/network-agreement.ts'
import { changeIdOf } from '../src/protocol/members/network-version.ts'
import { isSettled } from '../src/protocol/members/version-chain.ts'
import { type Round, roundAt } from '../src/protocol/statement.ts'
import { type Agreement, type OpenAgreement, DRAFT } from './agreement-node.ts'

/** The agreement of release 0.5, which is told the round instead of the time. */
interface ReleasedAgreement extends Omit<Agreement, 'lock' | 'retry' | 'nextTask'> {
  retry(round: Round): void
  nextTask(round: Round): SigningTask | undefined
}

/** Loads the agreement from a checkout of release 0.5 whose dependencies are installed. */
export async function loadReleasedAgreement(directory: string): Promise<OpenAgreement> {
  const file = pathToFileURL(resolve(directory, 'src/members/network-agreement.ts'))
  const release: { NetworkAgreement: new (options: AgreementOptions) => ReleasedAgreement } = await import(file.href)
  return (options) => adapt(new release.NetworkAgreement(options))
}

function adapt(released: ReleasedAgreement): Agreement {
  return {
    own: released.own,
    get chain() {
      return released.chain
    },
    get pending() {
      return released.pending
    },
    get decisions() {
      return released.decisions
    },
    get next() {
      return released.next
    },
    get lock() {
      const { signed, approval = NO_LOCK } = released.decisions
      const hasSignedSince = signed !== undefined && signed.number > approval.signedNumber
      return hasSignedSince ? { signedNumber: signed.number, signedChange: changeIdOf(signed) } : approval
    },
    takeChain(chain, nowMs) {
      // In the release, the ledger makes this check.
      const isRepeat = chain.length === released.chain.length && chain.at(-1)?.id !== released.chain.at(-1)?.id
      if (isRepeat && isSettled(released.chain, roundAt(nowMs, DRAFT.interval))) return 'it repeats an old change'
      return released.takeChain(chain, nowMs)
    },
    takePending: (pending) => released.takePending(pending),
    approve: (change) => released.approve(change),
    retry: (nowMs) => released.retry(roundAt(nowMs, DRAFT.interval)),
    nextTask: (nowMs) => released.nextTask(roundAt(nowMs, DRAFT.interval)),
    complete: (task, signature, nowMs) => released.complete(task, signature, nowMs),
  }
}
