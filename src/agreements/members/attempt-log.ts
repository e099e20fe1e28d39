import type { Logger } from '../../lib/logger.ts'
import { formatUtcTime, shortenId } from '../../lib/text.ts'
import { toChecksumAddress } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import {
  type NetworkChange,
  type VersionId,
  getChangeId,
  getVersionChange,
  getVersionChangeId,
  hasValidNames,
} from '../../protocol/members/network-version.ts'
import { type VersionChain, validateFounderVersion } from '../../protocol/members/version-chain.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { NetworkAgreement } from './network-agreement.ts'
import type { ProposedVersion } from './next-version.ts'

/** Logs what a node does about the next version that its operator wouldn't expect. */
export class AttemptLog {
  readonly #logger: Logger
  readonly #agreement: NetworkAgreement
  /** The parent of the last version that was reported as starting too late. */
  #postponedParentId: VersionId | undefined
  /** The parent of the last version that was reported for an unknown character in a name. */
  #unknownNameParentId: VersionId | undefined
  #helpedChangeId: Hex | undefined
  #hasReportedFounder = false

  constructor(logger: Logger, agreement: NetworkAgreement) {
    this.#logger = logger
    this.#agreement = agreement
  }

  /** Call this after the agreement has received a peer's message with these proposed versions. */
  reportMessage(proposed: readonly ProposedVersion[], nowMs: number): void {
    this.#reportPostponedVersion(nowMs)
    this.#reportInvalidFirstVersion(proposed)
    this.#reportUnknownName(proposed)
    this.#reportHelp()
  }

  /** Warns if the chain has grown by other changes than the one that the operator had approved. */
  reportDroppedApproval(approved: NetworkChange, newVersions: VersionChain): void {
    const id = getChangeId(approved)
    if (newVersions.length === 0 || newVersions.some(({ version }) => getVersionChangeId(version) === id)) return
    this.#logger.warn(
      `your approval of network change ${shortenId(id)} no longer counts, because another change was completed first. ` +
        'If you still want it, run its command again',
    )
  }

  /** Explains, once per position in the chain, why this node doesn't sign a version that begins too late. */
  #reportPostponedVersion(nowMs: number): void {
    const { next, pending } = this.#agreement
    if (this.#postponedParentId === next.parentId) return
    const postponed = pending.proposed.find(({ version }) =>
      next.beginsTooLate(version, getRoundAt(nowMs, version.interval)),
    )
    const leader = next.founder ?? postponed?.approvals[0]?.approval.leader
    if (postponed === undefined || leader === undefined) return

    this.#postponedParentId = next.parentId
    const { firstRound, interval } = postponed.version
    const start = formatUtcTime(firstRound * interval)
    const alternative = next.founder === undefined ? '. Other members can still lead the change' : ''
    this.#logger.warn(
      `${toChecksumAddress(leader)} proposes a change that would not take effect until ${start}, so this node does not sign it. ` +
        `Check the clocks of both machines${alternative}`,
    )
  }

  #reportInvalidFirstVersion(proposed: readonly ProposedVersion[]): void {
    const { founder } = this.#agreement.next
    if (founder === undefined) return
    for (const { id, version, signatures } of proposed) {
      const invalid = validateFounderVersion(version)
      if (this.#hasReportedFounder || invalid === undefined || !signatures.has(founder)) continue
      this.#hasReportedFounder = true
      this.#logger.warn(
        `this node does not sign a first version from the founder, ${toChecksumAddress(founder)}, because ${invalid.error}. ` +
          'An unmodified node never proposes that, so tell the other members before you rely on this network',
        { version: id },
      )
    }
  }

  /** Explains, once per position in the chain, why this node ignores a version that others may be waiting for. */
  #reportUnknownName(proposed: readonly ProposedVersion[]): void {
    const { next } = this.#agreement
    if (this.#unknownNameParentId === next.parentId) return
    const isApproved = (offered: ProposedVersion): boolean =>
      next.founder === undefined ? next.isApproved(offered) : offered.signatures.has(next.founder)
    const ignored = proposed.find((offered) => !hasValidNames(getVersionChange(offered.version)) && isApproved(offered))
    if (ignored?.version.parent !== next.parentId) return

    this.#unknownNameParentId = next.parentId
    this.#logger.warn(
      "this node does not sign a network change, because a member's name contains a character that its Node.js does not " +
        'know. Upgrade Node.js and restart the node',
      { version: ignored.id },
    )
  }

  #reportHelp(): void {
    const { supportedChange, decisions } = this.#agreement
    const id = supportedChange && getChangeId(supportedChange)
    const approvedId = decisions.change && getChangeId(decisions.change)
    if (id === undefined || id === approvedId || id === this.#helpedChangeId) return
    this.#helpedChangeId = id
    this.#logger.info(
      `enough members have approved network change ${shortenId(id)}, so this node helps to complete it without your approval`,
    )
  }
}
