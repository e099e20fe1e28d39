import { el } from './dom.ts'
import { CONDITION_TEXTS, NOT_SIGNING } from './node-text.ts'
import { LINES, type Page } from './page-state.ts'
import { openSigner } from './signer-dialog.ts'
import { HISTORY_LENGTH, historyBar, historyText, signerHistory } from './signer-history.ts'
import { attendanceOf, isNotSigning } from './signers.ts'
import { type Line, section, signerCell, table } from './table-view.ts'

/** The table of signers below the chart, with each signer's recent rounds and current status. */
export function drawSignerTable(page: Page): HTMLElement {
  const signers = Array.from(attendanceOf(page).conditions, ([address, condition]) => {
    if (condition === 'here' && isNotSigning(page, address)) return { address, state: 'behind', status: NOT_SIGNING }
    return { address, state: condition, status: CONDITION_TEXTS[condition] }
  })
  // If not all signers fit, those with problems come first.
  if (signers.length > LINES) signers.sort((a, b) => Number(a.state === 'here') - Number(b.state === 'here'))
  const lines = signers.slice(0, LINES).map(({ address, state, status }): Line => {
    const history = signerHistory(page, address)
    const name = signerCell(address, page.network?.names)
    const label = `${name.textContent}, ${status}, ${historyText(history)}. Show details`
    const button = { label, open: () => openSigner(page, address) }
    return { key: address, state, cells: [name, historyBar(history), status], button }
  })
  const columns = { Name: 'who', [`Last ${HISTORY_LENGTH} rounds`]: 'rounds', Status: 'state' }
  const linkToAll = el('a', { id: 'all-signers', href: '#network' }, `Show all ${signers.length} signers`)
  return section('signers', 'Signers', table('signers', columns, lines), signers.length > LINES && linkToAll)
}
