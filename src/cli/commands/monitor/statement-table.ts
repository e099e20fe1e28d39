/** The table of statements (proposed prices and their signatures) that `status` and `why` print. */

import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { shortenId } from '../../../lib/text.ts'
import type { SignerNames } from '../../output/abbreviate.ts'
import type { Layout, Paint } from '../../output/terminal.ts'
import { type Cell, type TextColumn, layOutTextTable } from '../../output/text-table.ts'

type Explanation = ApiJson<'Story'>
type PendingStatement = ApiJson<'Statement'>

interface MissingSigner {
  readonly signer: string
  /** Why the signer refused to sign, if that is known. */
  readonly reason?: string | undefined
}

/**
 * One line of the table. `leftOut` is set if the statement missed its quorum because it arrived late, or because its price was
 * among the highest or lowest of its round. That is normal, and not an error.
 */
interface StatementRow extends Pick<Explanation, 'id' | 'phase' | 'statement' | 'leftOut'> {
  /** The time until the statement is written to the database, if it has a quorum. */
  readonly quietEndsInMs?: PendingStatement['quietEndsInMs']
  readonly missing: readonly MissingSigner[]
}

const SHORT_WORD = /^[\p{Script=Latin}\d._-]{1,12}$/u

const PHASE_COLORS: Readonly<Partial<Record<Explanation['phase'], 'green' | 'yellow' | 'red'>>> = {
  committed: 'green',
  quorum: 'green',
  closed: 'green',
  collecting: 'yellow',
  unknown: 'yellow',
  disputed: 'red',
  parked: 'red',
  expired: 'red',
}

/** Formats one line per statement, with its price, its state, who has signed it and who hasn't. */
export function formatStatementTable(
  rows: readonly StatementRow[],
  { width, paint }: Layout,
  names: SignerNames = {},
): readonly string[] {
  const formatSigner = (address: string): string => formatSignerCell(address, names)
  const columns: readonly TextColumn<StatementRow>[] = [
    { header: 'statement', cell: ({ id }) => shortenId(id) },
    { header: 'pair', cell: ({ statement }) => statement?.pair },
    { header: 'price', align: 'right', cell: ({ statement }) => statement?.price },
    { header: 'round', align: 'right', dropPriority: 2, cell: ({ statement }) => statement?.round },
    { header: 'proposer', cell: ({ statement }) => statement && formatSigner(statement.proposer) },
    { header: 'signed', cell: (row) => formatSignatureCount(row, paint) },
    { header: 'state', cell: (row) => ({ text: formatStatementState(row), paint: getStateColor(paint, row) }) },
    { header: 'by', dropPriority: 1, cell: ({ statement }) => statement?.signers.map(formatSigner).join(' ') },
    { header: 'missing', cell: (row) => ({ text: formatMissingSigners(row, names), paint: paint.yellow }) },
  ]
  return layOutTextTable(columns, { rows, width, paint }).lines
}

/** Converts an item of `/v1/statements` into a table row. In the list of missing signers, those that refused to sign come first. */
export function toPendingStatementRow({ signers, missing, refusals, ...statement }: PendingStatement): StatementRow {
  const refusalReasons = new Map(refusals.map(({ signer, reason }) => [signer, reason]))
  const missingSigners = new Set([...refusalReasons.keys(), ...missing])
  return {
    ...statement,
    statement: { ...statement, signers: signers.map(({ signer }) => signer) },
    missing: Array.from(missingSigners, (signer) => ({ signer, reason: refusalReasons.get(signer) })),
  }
}

/** Returns the color for a statement's state. Left-out statements are not colored, nor are unknown phases from newer releases. */
export function getStateColor(
  paint: Paint,
  { phase, leftOut }: Pick<StatementRow, 'phase' | 'leftOut'>,
): (text: string) => string {
  const color = PHASE_COLORS[phase]
  if (leftOut !== undefined || color === undefined) return (text) => text
  return paint[color]
}

/** Returns the statement's phase. During the quiet period, this returns a countdown to the database write instead. */
export function formatStatementState(row: Pick<StatementRow, 'phase' | 'leftOut' | 'quietEndsInMs'>): string {
  const { phase, leftOut, quietEndsInMs = null } = row
  if (leftOut !== undefined) return `left out (${leftOut})`
  if (quietEndsInMs === null) return phase
  return quietEndsInMs > 0 ? `row in ${Math.ceil(quietEndsInMs / 1_000)} s` : 'row is due'
}

function formatSignatureCount({ statement, leftOut }: StatementRow, paint: Paint): Cell {
  if (statement === undefined) return undefined

  const { signers, minimum: quorum = 0 } = statement
  if (signers.length >= quorum) return { text: `${signers.length}`, paint: paint.green }
  const isWarning = leftOut === undefined
  return { text: `${signers.length} of ${quorum}`, paint: isWarning && paint.yellow }
}

function formatMissingSigners({ missing, leftOut }: StatementRow, names: SignerNames): string {
  // Nobody is expected to sign a statement that was left out.
  if (leftOut !== undefined) return ''
  return missing.map((signer) => formatMissingSigner(signer, names)).join(', ')
}

function formatMissingSigner({ signer, reason }: MissingSigner, names: SignerNames): string {
  const label = formatSignerCell(signer, names)
  return reason ? `${label} (${reason})` : label
}

/**
 * Returns a signer's name if that is one short word, because a cell lists several signers. Otherwise it returns the four digits after
 * `0x`, which are enough to tell the signers of a network apart.
 */
function formatSignerCell(address: string, names: SignerNames): string {
  const name = names[address] ?? ''
  const isUnique = Object.values(names).filter((other) => other === name).length === 1
  return SHORT_WORD.test(name) && isUnique ? name : address.slice(2, 6)
}
