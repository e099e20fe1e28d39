import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { NO_LOCK } from '../../src/members/certificates.ts'
import type { AgreementOptions, SigningTask } from '../../src/members/network-agreement.ts'
import { getVersionChangeId } from '../../src/protocol/members/network-version.ts'
import { isSettled } from '../../src/protocol/members/version-chain.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import { type Agreement, type AgreementFactory, DRAFT_VERSION } from './agreement-node.ts'

/** The agreement of release 0.5, which is told the round instead of the time. */
interface ReleasedAgreement extends Omit<Agreement, 'lock' | 'retry' | 'getNextTask'> {
  retry(round: Round): void
  nextTask(round: Round): SigningTask | undefined
}

/** Loads the agreement from a checkout of release 0.5 whose dependencies are installed. */
export async function loadReleasedAgreement(directory: string): Promise<AgreementFactory> {
  const file = pathToFileURL(resolve(directory, 'src/members/network-agreement.ts'))
  const release: { NetworkAgreement: new (options: AgreementOptions) => ReleasedAgreement } = await import(file.href)
  return (options) => adapt(new release.NetworkAgreement(options))
}

function adapt(released: ReleasedAgreement): Agreement {
  return {
    localSigner: released.localSigner,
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
      return hasSignedSince ? { signedNumber: signed.number, signedChange: getVersionChangeId(signed) } : approval
    },
    receiveChain(chain, nowMs) {
      // In the release, the ledger makes this check.
      const isRepeat = chain.length === released.chain.length && chain.at(-1)?.id !== released.chain.at(-1)?.id
      if (isRepeat && isSettled(released.chain, getRoundAt(nowMs, DRAFT_VERSION.interval)))
        return 'it repeats an old change'
      return released.receiveChain(chain, nowMs)
    },
    receivePending: (pending) => released.receivePending(pending),
    approve: (change) => released.approve(change),
    retry: (nowMs) => released.retry(getRoundAt(nowMs, DRAFT_VERSION.interval)),
    getNextTask: (nowMs) => released.nextTask(getRoundAt(nowMs, DRAFT_VERSION.interval)),
    completeTask: (task, signature, nowMs) => released.completeTask(task, signature, nowMs),
  }
}
