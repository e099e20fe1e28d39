// What `merge` and `restore --database` share.

import { DatabaseError } from 'pg'
import { connectDatabase } from '../../../db/connection/connection.ts'
import { toUnavailableError } from '../../../db/connection/database-errors.ts'
import { SQL_STATE } from '../../../db/connection/sql-state.ts'
import type { LeftOutGroup } from '../../../db/merge/left-out.ts'
import { type MergeOptions, type MergeProgress, type MergeResult, mergeRows } from '../../../db/merge/merge-rows.ts'
import { type HistoryTable, type RowBatch, isPriceTable } from '../../../db/dump/row-batch.ts'
import { requireFullPackage } from '../../../db/schema/installation.ts'
import { migrate } from '../../../db/schema/migrations.ts'
import { getErrorCode } from '../../../lib/errors.ts'
import type { Logger } from '../../../lib/logger.ts'
import { formatCount, formatList } from '../../../lib/text.ts'
import { CommandError } from '../../errors.ts'
import { createProgressBar } from '../../output/progress-bar.ts'

const BYTES_PER_MB = 1_000_000

const ROW_NOUNS: Readonly<Record<HistoryTable, string>> = {
  networks: 'network',
  network_versions: 'network version',
  prices: 'price',
  equivocations: 'disputed price',
  signed_days: 'signed day',
  day_stamps: 'timestamp',
  signer_quiet_periods: 'finality report',
}

interface MergeProgressBar extends Disposable {
  readonly update: (progress: MergeProgress) => void
  readonly updateBytes: (byteCount: number, totalBytes: number | undefined) => void
}

/** Creates the tables if necessary, and adds the missing rows. */
export async function runMerge(
  logger: Logger,
  url: string,
  source: AsyncIterable<RowBatch>,
  options: MergeOptions,
): Promise<MergeResult> {
  requireFullPackage()
  await migrate({ logger }, { url })
  await using client = await connectDatabase({ logger }, url)
  // If the connection is closed between two queries, only this event has the reason.
  let connectionError: Error | undefined
  client.once('error', (error) => (connectionError = error))
  return await mergeRows(client, source, options).catch((error: unknown) => {
    const cause = error instanceof DatabaseError ? error : connectionError
    if (getErrorCode(cause) === SQL_STATE.idleInTransactionTimeout) {
      throw new CommandError('Postgres ended the merge, because it had paused while it held locks: run it again')
    }
    throw cause === undefined ? error : toUnavailableError(cause, url)
  })
}

/** Without a terminal, as with `docker exec -i`, this prints a line every ten seconds. */
export function showMergeProgress(): MergeProgressBar {
  const bar = createProgressBar(process.stderr, { logIfNotTerminal: true })
  let isReadingFile = false
  return {
    update({ step, rowCount, totalCount }) {
      if (step === 'reading' && isReadingFile) return
      // The estimate of the remaining time would include the earlier steps, so there is no fraction.
      const count =
        totalCount === undefined
          ? formatCount(rowCount, 'row')
          : `${rowCount.toLocaleString('en')} of ${formatCount(totalCount, 'new row')}`
      bar.update(undefined, () => `${step}: ${count}`)
    },
    updateBytes(byteCount, totalBytes) {
      isReadingFile = totalBytes !== undefined && byteCount < totalBytes
      const total = totalBytes === undefined ? '' : ` of ${Math.round(totalBytes / BYTES_PER_MB)}`
      bar.update(undefined, () => `reading: ${Math.round(byteCount / BYTES_PER_MB)}${total} MB`)
    },
    [Symbol.dispose]: () => bar.clear(),
  }
}

/** The lines may contain text from the source, so they have to be escaped. */
export function describeMerge(result: MergeResult): readonly string[] {
  const { added, leftOut, unconfirmedNetworks, ignored, networksWithGap } = result
  const counts = [formatCount(added.prices, 'price'), formatCount(added.signedDays, 'signed day')]
  if (added.timestamps > 0) counts.push(formatCount(added.timestamps, 'timestamp'))
  if (added.versions > 0) counts.push(formatCount(added.versions, 'network version'))

  const lines = [`Added ${formatList(counts)}.`]
  if (ignored.omitted > 0) {
    lines.push(
      `No longer counted: ${formatCount(ignored.omitted, 'price')} of the database or the source, because a signed day counts ` +
        'only the prices that its record lists.',
    )
  }
  if (ignored.disputed > 0) {
    lines.push(
      `No longer counted: ${formatCount(ignored.disputed, 'price')}, because a signer has proposed several for the same round.`,
    )
  }
  if (networksWithGap.length > 0) {
    lines.push(
      `The source is missing prices after the first open round of ${formatList(networksWithGap)}, so the cursor of final rounds stays. ` +
        'Merge a source that has them, such as a backup from before old days were deleted.',
    )
  }
  if (leftOut.some(({ table }) => isPriceTable(table))) {
    lines.push('The cursor of final rounds stays, because prices were left out.')
  }
  if (unconfirmedNetworks.length > 0) {
    lines.push(
      `The rows of ${formatList(unconfirmedNetworks)} were checked only against their own signatures, which anybody could ` +
        'have made. To check their signers, run gossip-price verify with --network, and --signers or --pin.',
    )
  }
  return [...lines, ...leftOut.map(describeGroup)]
}

function describeGroup({ table, count, name, reason }: LeftOutGroup): string {
  return `Left out ${formatCount(count, ROW_NOUNS[table])}, ${count === 1 ? 'namely' : 'such as'} ${name}: ${reason}.`
}

/** @throws {CommandError} if the merge is incomplete */
export function requireNothingLeftOut({ leftOut }: MergeResult): void {
  if (leftOut.length === 0) return
  const count = leftOut.reduce((sum, group) => sum + group.count, 0)
  const advice = chooseAdvice(leftOut)
  throw new CommandError(`left out ${formatCount(count, 'row')}, and added all others. Keep the source. ${advice}`)
}

function chooseAdvice(leftOut: readonly LeftOutGroup[]): string {
  if (leftOut.some(({ kind }) => kind === 'invalid')) {
    return 'Check that these are the right source and the right signers. Only if you trust the invalid rows, add them with --unchecked'
  }
  if (leftOut.some(({ code }) => code === 'refused' || code === 'skipped')) {
    return 'If the cause is a column, a constraint, an index or a trigger that you have added, change it and run gossip-price merge. Otherwise, another backup may have intact copies'
  }
  return 'Another backup may have intact copies'
}
