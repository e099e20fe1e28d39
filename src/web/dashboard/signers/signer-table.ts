import { el } from '../ui/dom.ts'
import { CONDITION_LABELS, NOT_SIGNING_LABEL } from '../network/node-details.ts'
import { DEFAULT_TABLE_ROWS, type Page } from '../state/page-state.ts'
import { openSignerDialog } from './signer-dialog.ts'
import { HISTORY_LENGTH, drawHistoryBar, describeHistory, computeSignerHistory } from './signer-history.ts'
import { getSignerAvailability, isNotSigning } from './signer-status.ts'
import { type TableRow, createSection, createSignerCell, createTable } from '../ui/table.ts'

/** The table of signers below the chart, with each signer's recent rounds and current status. */
export function drawSignerTable(page: Page): HTMLElement {
  const signers = Array.from(getSignerAvailability(page).conditions, ([address, condition]) => {
    if (condition === 'here' && isNotSigning(page, address))
      return { address, state: 'behind', status: NOT_SIGNING_LABEL }
    return { address, state: condition, status: CONDITION_LABELS[condition] }
  })
  // If not all signers fit, those with problems come first.
  if (signers.length > DEFAULT_TABLE_ROWS)
    signers.sort((a, b) => Number(a.state === 'here') - Number(b.state === 'here'))
  const lines = signers.slice(0, DEFAULT_TABLE_ROWS).map(({ address, state, status }): TableRow => {
    const history = computeSignerHistory(page, address)
    const name = createSignerCell(address, page.network?.names)
    const label = `${name.textContent}, ${status}, ${describeHistory(history)}. Show details`
    const button = { label, open: () => openSignerDialog(page, address) }
    return { key: address, state, cells: [name, drawHistoryBar(history), status], button }
  })
  const columns = { Name: 'who', [`Last ${HISTORY_LENGTH} rounds`]: 'rounds', Status: 'state' }
  const linkToAll = el('a', { id: 'all-signers', href: '#network' }, `Show all ${signers.length} signers`)
  return createSection(
    'signers',
    'Signers',
    createTable('signers', columns, lines),
    signers.length > DEFAULT_TABLE_ROWS && linkToAll,
  )
}
