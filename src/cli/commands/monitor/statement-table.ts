import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { shortenId } from '../../../lib/text.ts'
import { type Cell, type Layout, type Paint, type TableColumn, layOutTable } from '../../output/terminal.ts'

type Story = ApiJson<'Story'>
type Pending = ApiJson<'Statement'>

/** A statement as the API explains or lists it. */
interface Line extends Pick<Story, 'id' | 'phase' | 'statement' | 'leftOut'>, Partial<Pick<Pending, 'quietEndsInMs'>> {
  /** Who has not signed, and why if that is known. */
  readonly missing: readonly { readonly signer: string; readonly reason?: string | undefined }[]
}

/** A line for each statement: its price, who has signed, who has not, and what became of it. */
export function formatStatementTable(rows: readonly Line[], { width, paint }: Layout): readonly string[] {
  const columns: readonly TableColumn<Line>[] = [
    { header: 'statement', cell: ({ id }) => shortenId(id) },
    { header: 'pair', cell: ({ statement }) => statement?.pair },
    { header: 'price', align: 'right', cell: ({ statement }) => statement?.price },
    { header: 'round', align: 'right', dropPriority: 2, cell: ({ statement }) => statement?.round },
    { header: 'proposer', cell: ({ statement }) => statement && firstDigits(statement.proposer) },
    { header: 'signed', cell: (row) => signedCell(row, paint) },
    { header: 'state', cell: (row) => ({ text: formatStatementState(row), paint: getStateColor(paint, row) }) },
    { header: 'by', dropPriority: 1, cell: ({ statement }) => statement?.signers.map(firstDigits).join(' ') },
    { header: 'missing', cell: (row) => missingCell(row, paint) },
  ]
  return layOutTable(columns, { rows, width, paint }).lines
}

/** The line of a pending statement. */
export function toPendingStatementRow({ signers, missing, refusals, ...statement }: Pending): Line {
  const reasons = new Map(refusals.map(({ signer, reason }) => [signer, reason]))
  return {
    ...statement,
    statement: { ...statement, signers: signers.map(({ signer }) => signer) },
    missing: Array.from(new Set([...reasons.keys(), ...missing]), (signer) => ({
      signer,
      reason: reasons.get(signer),
    })),
  }
}

const COLOURS: Readonly<Partial<Record<Story['phase'], 'green' | 'yellow' | 'red'>>> = {
  committed: 'green',
  quorum: 'green',
  closed: 'green',
  collecting: 'yellow',
  unknown: 'yellow',
  disputed: 'red',
  parked: 'red',
  expired: 'red',
}

/** The colour of a statement's state. Being left out is normal and has none, nor do phases that only later versions know. */
export function getStateColor(
  paint: Paint,
  { phase, leftOut }: Pick<Line, 'phase' | 'leftOut'>,
): (text: string) => string {
  const colour = leftOut === undefined ? COLOURS[phase] : undefined
  return colour === undefined ? String : paint[colour]
}

function signedCell({ statement, leftOut }: Line, paint: Paint): Cell {
  if (statement === undefined) return undefined
  const { signers, minimum = 0 } = statement
  if (signers.length >= minimum) return { text: `${signers.length}`, paint: paint.green }
  return { text: `${signers.length} of ${minimum}`, paint: leftOut === undefined ? paint.yellow : String }
}

/** Nobody is expected to sign a statement that was left out. */
function missingCell({ missing, leftOut }: Line, paint: Paint): Cell {
  return { text: leftOut === undefined ? missing.map(missingText).join(', ') : '', paint: paint.yellow }
}

function missingText({ signer, reason }: Line['missing'][number]): string {
  return `${firstDigits(signer)}${reason ? ` (${reason})` : ''}`
}

export function formatStatementState({
  phase,
  leftOut,
  quietEndsInMs = null,
}: Pick<Line, 'phase' | 'leftOut' | 'quietEndsInMs'>): string {
  if (leftOut !== undefined) return `left out (${leftOut})`
  if (quietEndsInMs === null) return phase
  return quietEndsInMs > 0 ? `row in ${Math.ceil(quietEndsInMs / 1_000)} s` : 'row is due'
}

/** Enough to tell the signers of a network apart. */
function firstDigits(address: string): string {
  return address.slice(2, 6)
}
