import { resolve } from 'node:path'
import type { Signer } from '../core/consensus/signer.ts'
import type { Components } from '../lib/components.ts'
import type { Logger } from '../lib/logger.ts'
import { formatFaultTolerance, formatPlannedFaultTolerance, getMinSafeQuorum } from '../members/fault-tolerance.ts'
import { formatCount, formatUtcTime } from '../lib/text.ts'
import { formatSource } from '../sources/exchanges.ts'
import {
  type ConstantsByRound,
  getConstantsAtTime,
  isSimulatedNetwork,
  formatSignerLabel,
} from '../protocol/network.ts'
import type { NetworkVersion } from '../protocol/members/network-version.ts'
import { getRecordSizeWarning } from '../protocol/days/record-size.ts'
import { isDisputePossible, getMaxSignerCount } from '../protocol/signer-set.ts'
import { getRoundAt } from '../protocol/statement.ts'

interface StartLogOptions extends Pick<Components, 'logger' | 'clock'> {
  readonly signer: Signer
  readonly constants: ConstantsByRound
}

/** Logs what a node takes part in, and warns of settings that an operator should reconsider. */
export function logStart({ logger, clock, signer, constants }: StartLogOptions): void {
  const { wallMs } = clock.now()
  const { network, pairs, source, signers, minimumSigners, intervalMs, quietPeriodMs } = getConstantsAtTime(
    constants,
    wallMs,
  )
  logger.info(
    `network ${network}: ${pairs.join(', ')} from ${formatSource(source)}, a round every ${intervalMs / 1_000} s, quorum ${minimumSigners}, quiet period ${quietPeriodMs / 1_000} s`,
  )
  if (isSimulatedNetwork(network)) logger.warn('prices of this network are simulated: use them only to try things out')
  const round = getRoundAt(wallMs, intervalMs)
  const size = getMaxSignerCount(signers, round)
  if (signers.open) {
    logger.warn(
      'this network is open: anybody can create enough signers for a quorum. Set GP_SIGNERS to the addresses you trust',
    )
  } else if (isDisputePossible(minimumSigners, size)) {
    const safeQuorum = getMinSafeQuorum(size)
    const remedy = size > 1 ? `A quorum of ${safeQuorum} prevents` : 'More signers prevent'
    logger.warn(
      `with ${formatCount(size, 'signer')} and a quorum of ${minimumSigners}, one dishonest proposer can bring two statements of one slot to a quorum; such slots are marked as disputed. ${remedy} that`,
    )
  }
  if (!signers.open) logger.info(formatFaultTolerance(signers.getSizeAt(round), minimumSigners))
  // An open network has at least as many signers as its quorum.
  const signerCount = signers.open ? minimumSigners : size
  const sizeWarning = getRecordSizeWarning({ network, intervalMs, pairs, signerCount })
  if (sizeWarning !== undefined) logger.warn(sizeWarning)
  if (!signers.allows(signer.address, round)) {
    const own = signers.entries.filter(({ address }) => address === signer.address)
    const begins = own.flatMap(({ fromRound = 0 }) => (fromRound > round ? fromRound * intervalMs : []))
    if (begins.length > 0) {
      logger.info(`${signer.address} becomes a signer of this network at ${formatUtcTime(Math.min(...begins))}`)
    } else {
      const state = 'this node collects and writes, and signs nothing until it is one'
      const since = own.length === 0 ? 'is no signer of this network' : 'was removed from the signers of this network'
      logger.warn(`observing only: ${signer.address} ${since}, so ${state}`)
    }
    return
  }
  logger.info(`signing as ${formatSignerLabel(constants, signer.address)}`)
  if (signer.completeFromMs > wallMs) {
    const firstRoundMs = Math.ceil(signer.completeFromMs / intervalMs) * intervalMs
    logger.warn(
      `no complete signing history of this key found in GP_DATADIR: signing starts with the round at ${new Date(firstRoundMs).toISOString()}`,
    )
  }
}

/** Tells the founder what the settings of a new network mean, while they are still easy to change. */
export function logPlannedNetwork(logger: Logger, { network, interval, pairs, minimum }: NetworkVersion): void {
  logger.info(formatPlannedFaultTolerance(minimum))
  // The smallest network in which a member can be offline.
  const sizeWarning = getRecordSizeWarning({ network, intervalMs: interval, pairs, signerCount: minimum + 1 })
  if (sizeWarning !== undefined) logger.warn(sizeWarning)
}

/** A node that is started in a wrong directory finds neither its key nor its network there, and begins anew. */
export function logFirstStart(
  { logger, constants: { network, signers } }: Pick<StartLogOptions, 'logger' | 'constants'>,
  { directory, isNewKey }: { readonly directory: string; readonly isNewKey: boolean },
): void {
  const key = isNewKey ? ' and a new signing key' : ''
  // Others are chosen by variables or an invitation.
  const level = signers.open ? 'warn' : 'info'
  logger[level](
    `first start in the network ${network}, with the directory ${resolve(directory)}${key}. If this node has run before, check the working directory, GP_DATADIR and GP_NETWORK`,
  )
}
