import type { NodeDisk } from '../db/disk/node-disk.ts'
import { addQuorumChange, getAcceptedQuorumAt, getQuorumAt } from '../db/disk/sqlite-quorums.ts'
import { findVersionAt } from '../protocol/members/version-chain.ts'
import type { NetworkSettings, SettingsByRound } from '../protocol/network.ts'
import type { PriceRulesLookup } from '../protocol/price-rules.ts'
import { createRowRules } from '../protocol/row-validity.ts'
import type { SignerSet } from '../protocol/signer-set.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import type { EnteredContext } from './enter-network.ts'

/** The settings by which a node judges stored rows and signed days. New prices are always signed under the current settings. */
export interface PastSettings {
  /** Like the node's settings, but each round has the quorum that applied at the time. */
  readonly settings: SettingsByRound
  /**
   * The settings for a record that another node has completed. That node may have had any other GP_MINIMUMSIGNERCOUNT, so more than two
   * thirds of the signers are enough. That still rules out a second record of the same day.
   */
  readonly acceptedSettings: SettingsByRound
  readonly rowRules: PriceRulesLookup
  /** Records the current settings on the disk. Call it once the node is going to run with them. */
  save(): void
}

/** Members sign the settings of each round. For any other round, the node's disk tells what GP_MINIMUMSIGNERCOUNT used to be. */
export function loadPastSettings(
  { clock, settings, versions }: Pick<EnteredContext, 'clock' | 'settings' | 'versions'>,
  disk: NodeDisk,
): PastSettings {
  const { network, intervalMs } = settings
  const nowMs = clock.now().wallMs
  const startRound = getRoundAt(nowMs, intervalMs)
  const savedChanges = disk.quorums.load(network)
  // Round 0 precedes all signed versions, so it has the statically configured quorum.
  const { minimumSigners: configuredQuorum } = settings.at(0 as Round)
  const changes = addQuorumChange(savedChanges, { minimumSigners: configuredQuorum, nowMs, intervalMs })
  const isSignedRound = (round: Round): boolean => findVersionAt(versions(), round) !== undefined

  function getSettings(round: Round, getQuorum: typeof getQuorumAt): NetworkSettings {
    const current = settings.at(round)
    if (isSignedRound(round)) return current
    // A node that joined later has no record of the quorum, but knows that a smaller network can't have had today's.
    const highestPossible = round <= startRound ? countSignersUpTo(settings.signers, round) : Infinity
    const minimumSigners = Math.min(getQuorum(changes, round * intervalMs), highestPossible)
    return minimumSigners === current.minimumSigners ? current : { ...current, minimumSigners }
  }

  const rowSettings: SettingsByRound = { ...settings, at: (round) => getSettings(round, getAcceptedQuorumAt) }
  const acceptedSettings: SettingsByRound = { ...settings, at: (round) => getSettings(round, () => 1) }
  return {
    settings: { ...settings, at: (round) => getSettings(round, getQuorumAt) },
    acceptedSettings,
    rowRules: createRowRules(rowSettings, isSignedRound),
    save() {
      if (changes !== savedChanges) disk.quorums.replace(network, changes)
      disk.settings.save(network, settings)
    },
  }
}

/** Counts former signers too, so that revoking a key never lowers the quorum. Returns Infinity if nobody is listed that early. */
function countSignersUpTo({ entries }: SignerSet, round: Round): number {
  const joined = entries.filter(({ fromRound = 0 }) => fromRound <= round)
  return joined.length === 0 ? Infinity : new Set(joined.map(({ address }) => address)).size
}
