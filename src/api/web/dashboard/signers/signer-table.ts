import { el } from '../../site/ui/dom.ts'
import { type HtmlRow, createSection, createSignerCell, createHtmlTable } from '../../site/ui/html-table.ts'
import {
  CONDITION_LABELS,
  NOT_SIGNING_LABEL,
  type NodeCondition,
  OUTDATED_LABEL,
  isUpToDate,
} from '../network/node-condition.ts'
import { DEFAULT_TABLE_ROWS, type Page, type PageState } from '../state/page-state.ts'
import { ACTIVITY_ROUNDS, computeSignerActivity, describeActivity, drawActivityBar } from './signer-activity.ts'
import { openSignerDialog } from './signer-dialog.ts'
import { getSignerAvailability, isNotSigning } from './signer-status.ts'

interface SignerSummary {
  readonly address: string
  /** This determines the row's color. */
  readonly condition: NodeCondition
  readonly status: string
}

/** Draws the table of signers below the chart, with each signer's recent rounds and current status. */
export function drawSignerTable(page: Page): HTMLElement {
  const { conditions } = getSignerAvailability(page)
  const signers = Array.from(conditions, ([address, condition]) => toSignerSummary(page, address, condition))

  // If the table can't show all signers, those with problems come first.
  const isTruncated = signers.length > DEFAULT_TABLE_ROWS
  if (isTruncated) signers.sort((a, b) => Number(isUpToDate(a.condition)) - Number(isUpToDate(b.condition)))

  const rows = signers.slice(0, DEFAULT_TABLE_ROWS).map((signer) => toSignerRow(page, signer))
  const columns = { Name: 'who', [`Last ${ACTIVITY_ROUNDS} rounds`]: 'rounds', Status: 'state' }
  const linkToAll =
    isTruncated && el('a', { id: 'all-signers', href: '#network' }, `Show all ${signers.length} signers`)
  return createSection('signers', 'Signers', createHtmlTable('signers', columns, rows), linkToAll)
}

function toSignerSummary(state: PageState, address: string, condition: NodeCondition): SignerSummary {
  if (state.connection === 'lost') return { address, condition: 'unknown', status: OUTDATED_LABEL }
  // A signer that is online but not signing gets the same warning color as a lagging signer.
  if (isUpToDate(condition) && isNotSigning(state, address)) {
    return { address, condition: 'behind', status: NOT_SIGNING_LABEL }
  }
  return { address, condition, status: CONDITION_LABELS[condition] }
}

function toSignerRow(page: Page, { address, condition, status }: SignerSummary): HtmlRow {
  const activity = computeSignerActivity(page, address)
  const name = createSignerCell(address, page.network?.names)
  const label = `${name.textContent}, ${status}, ${describeActivity(activity)}. Show details`
  return {
    key: address,
    state: condition,
    cells: [name, drawActivityBar(activity), status],
    button: { label, open: () => openSignerDialog(page, address) },
  }
}
