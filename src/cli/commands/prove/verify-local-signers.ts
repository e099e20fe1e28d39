import { getErrorMessage } from '../../../lib/errors.ts'
import { formatCount, escapeUnprintable } from '../../../lib/text.ts'
import { createControlClient } from '../../../members/control-socket.ts'
import { toSignerEntries } from '../../../protocol/members/network-version.ts'
import { type PriceRulesLookup, findPriceProblems } from '../../../protocol/price-rules.ts'
import type { RawRow } from '../../../verify/row-sql.ts'
import { type RecordOptions, type SignedRecords, loadSignedRecords } from '../../../verify/signed-records.ts'
import { type InvalidRow, rowToAttestation } from '../../../verify/validate-row.ts'
import { type TrustSettings, createPriceRulesLookup } from '../../../verify/trust-settings.ts'
import { findLocalWriter } from '../../connect/database.ts'
import type { DatabaseFlags } from '../../options/flags.ts'
import type { LocalNode } from '../../connect/local-nodes.ts'
import { readPinnedVersions } from './pinned-versions.ts'
import type { TrustFlags } from '../../options/trust-flags.ts'

/** How the valid rows and signed days in a database compare with the signers and quorum of a local node. */
export interface LocalComparison {
  readonly dataDir: string
  readonly network: string
  /** The number of signers and the quorum that the node has now. */
  readonly signers: number
  readonly quorum: number
  readonly matchingRows: number
  readonly mismatchedRows: number
  readonly mismatchedDays: number
  /** Rows of other networks, which the node knows nothing about. */
  readonly skippedRows: number
}

interface LocalSigners extends Pick<LocalComparison, 'dataDir' | 'network' | 'signers' | 'quorum'> {
  readonly trusted: TrustSettings
}

/**
 * When `verify` runs without trust flags, this compares the database with the signers of the local node that writes to it.
 * The result is reported, but never changes the exit code: scripts rely on that depending only on the flags and the data.
 */
export class LocalSignerCheck {
  readonly #local: LocalSigners
  readonly #rulesOf: PriceRulesLookup
  readonly #counts = { matchingRows: 0, mismatchedRows: 0, skippedRows: 0 }

  private constructor(local: LocalSigners) {
    this.#local = local
    this.#rulesOf = createPriceRulesLookup(local.trusted)
  }

  /** Returns undefined if the user has said whom to trust, or if no local node with a signer set writes to `url`. */
  static async open(url: string, flags: DatabaseFlags & TrustFlags): Promise<LocalSignerCheck | undefined> {
    if ([flags.signers, flags.threshold, flags.interval, flags.pin].some((flag) => flag !== undefined)) return undefined
    try {
      const node = await findLocalWriter(flags, url)
      if (node === undefined || node.isOpen === true) return undefined
      if (flags.network !== undefined && flags.network !== node.network) return undefined
      const local = await readLocalSigners(node, url)
      return local && new LocalSignerCheck(local)
    } catch (error) {
      process.stderr.write(
        `gossip-price: cannot compare with the signers of the local node: ${getErrorMessage(error)}\n`,
      )
      return undefined
    }
  }

  /** Compares a page of rows, except for the invalid ones, which are reported already. */
  checkRows(rows: readonly RawRow[], invalid: readonly InvalidRow[]): void {
    const invalidPlaces = new Set(invalid.map(({ row }) => row.place))
    for (const row of rows) {
      if (invalidPlaces.has(row.place)) continue
      const { statement, signatures } = rowToAttestation(row)
      const rules = this.#rulesOf(statement)
      if (rules === undefined) this.#counts.skippedRows++
      else if (findPriceProblems(statement, signatures.keys(), rules).length > 0) this.#counts.mismatchedRows++
      else this.#counts.matchingRows++
    }
  }

  /**
   * Compares the signed days, and returns the whole result.
   *
   * @param options - `records`: the signed days that are valid when any signer is accepted
   */
  async finish({
    records = [],
    ...options
  }: Omit<RecordOptions, 'expected'> & {
    readonly records: readonly SignedRecords[] | undefined
  }): Promise<LocalComparison> {
    const { trusted, ...local } = this.#local
    const validDays = records.find(({ network }) => network === local.network)?.days ?? []
    const [trustedRecords] = (await loadSignedRecords({ ...options, expected: trusted })) ?? []
    const trustedDays = new Set(trustedRecords?.days)
    return { ...local, ...this.#counts, mismatchedDays: validDays.filter((day) => !trustedDays.has(day)).length }
  }
}

/** Returns undefined while the network is still being created. */
async function readLocalSigners({ directory, network }: LocalNode, url: string): Promise<LocalSigners | undefined> {
  const membership = await createControlClient(directory).getMembership()
  const { state, version, current, interval } = membership
  if (state === 'founding' || current === undefined) return undefined
  const trusted =
    version === undefined
      ? { network, signers: toSignerEntries(membership), minimumSigners: current.minimum, intervalMs: interval }
      : await readPinnedVersions(version.id, { database: url })
  return { dataDir: directory, network, signers: current.members.length, quorum: current.minimum, trusted }
}

/** The lines that the summary of `verify` prints about a comparison. */
export function describeLocalComparison(comparison: LocalComparison): readonly string[] {
  const { dataDir, network, signers, quorum, matchingRows, mismatchedRows, mismatchedDays, skippedRows } = comparison
  const heading = `compared with the ${formatCount(signers, 'signer')} of the local network (quorum ${quorum}, from ${escapeUnprintable(dataDir)})`
  const lines: string[] = []
  if (mismatchedRows + mismatchedDays === 0) {
    lines.push(`${heading}: ${formatCount(matchingRows, 'row')} signed by them`)
  } else {
    lines.push(
      `WARNING: ${heading}: ${formatCount(mismatchedRows, 'row')} and ${formatCount(mismatchedDays, 'signed day')} do not match`,
      'that is expected only if the signers or the quorum have changed; to list the rows and exit with code 1, pass --signers and --threshold, or --pin',
    )
  }
  if (skippedRows > 0) {
    lines.push(
      `the signers were not checked for ${formatCount(skippedRows, 'row')} from networks other than ${escapeUnprintable(network)}: use --network with --signers and --threshold`,
    )
  }
  return lines
}
