import type { ApiJson } from '../api/schemas.ts'
import { shortId } from '../lib/text.ts'
import { type Cell, type Layout, type Paint, type TextColumn, layOutTable } from './terminal.ts'

type Story = ApiJson<'Story'>
type Pending = ApiJson<'Statement'>

/** A statement as the API explains or lists it. */
interface Line extends Pick<Story, 'id' | 'phase' | 'statement'>, Partial<Pick<Pending, 'quietEndsInMs'>> {
  /** Who has not signed, and why if that is known. */
  readonly missing: readonly { readonly signer: string; readonly reason?: string | undefined }[]
}

/** A line for each statement: its price, who has signed, who has not, and what became of it. */
export function statementTable(rows: readonly Line[], { width, paint }: Layout): readonly string[] {
  const columns: readonly TextColumn<Line>[] = [
    { heading: 'statement', cell: ({ id }) => shortId(id) },
    { heading: 'pair', cell: ({ statement }) => statement?.pair },
    { heading: 'price', align: 'right', cell: ({ statement }) => statement?.price },
    { heading: 'round', align: 'right', spare: 2, cell: ({ statement }) => statement?.round },
    { heading: 'proposer', cell: ({ statement }) => statement && firstDigits(statement.proposer) },
    { heading: 'signed', cell: ({ statement }) => statement && signedCell(statement, paint) },
    { heading: 'state', cell: (row) => ({ text: stateText(row), paint: phasePaint(paint, row.phase) }) },
    { heading: 'by', spare: 1, cell: ({ statement }) => statement?.signers.map(firstDigits).join(' ') },
    { heading: 'missing', cell: ({ missing }) => ({ text: missing.map(missingText).join(', '), paint: paint.yellow }) },
  ]
  return layOutTable(columns, { rows, width, paint }).lines
}

/** The line of a pending statement. */
export function pendingLine({ signers, missing, refusals, ...statement }: Pending): Line {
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

/** The colour of a phase; none for one that only later versions have. */
export function phasePaint(paint: Paint, phase: Story['phase']): (text: string) => string {
  const colour = COLOURS[phase]
  return colour === undefined ? String : paint[colour]
}

function signedCell({ signers, minimum = 0 }: NonNullable<Line['statement']>, paint: Paint): Cell {
  return signers.length < minimum
    ? { text: `${signers.length} of ${minimum}`, paint: paint.yellow }
    : { text: `${signers.length}`, paint: paint.green }
}

function missingText({ signer, reason }: Line['missing'][number]): string {
  return `${firstDigits(signer)}${reason ? ` (${reason})` : ''}`
}

function stateText({ phase, quietEndsInMs = null }: Line): string {
  if (quietEndsInMs === null) return phase
  return quietEndsInMs > 0 ? `row in ${Math.ceil(quietEndsInMs / 1_000)} s` : 'row is due'
}

/** Enough to tell the signers of a network apart. */
function firstDigits(address: string): string {
  return address.slice(2, 6)
}
