import { byId, showText } from './dom.ts'
import { ago } from './format.ts'
import { CONDITION_TEXTS } from './node-text.ts'
import { LINES, type PageState } from './page-state.ts'
import { decimalsIn, displayPrice } from './price-text.ts'
import { historyBar, historyText, signerHistory } from './signer-history.ts'
import { attendanceOf } from './signers.ts'
import { type Line, findTable, signerCell } from './table-view.ts'

/**
 * Shows the lists of signers and exchanges below the chart.
 *
 * @param onSigner - called with the address of a signer
 */
export function createListsView(onSigner: (signer: string) => void) {
  const showSigners = findTable('signers', { onOpen: onSigner })
  const showSources = findTable('sources')
  /** @param notice - what the page says above: no other place repeats it */
  return (state: PageState, nowMs: number, notice: string): void => {
    const { network, rounds } = state
    if (network === null) return
    const signers = Array.from(attendanceOf(state, nowMs).conditions, ([signer, condition]): Line => {
      const [text, history] = [CONDITION_TEXTS[condition], signerHistory(state, signer, nowMs)]
      const name = signerCell(signer, network.names)
      return {
        key: signer,
        state: condition,
        cells: [name, historyBar(history), text],
        label: `${name.textContent}, ${text}, ${historyText(history)}: reasons`,
      }
    })
    // With many signers, those with problems first.
    if (signers.length > LINES) signers.sort((a, b) => Number(a.state === 'here') - Number(b.state === 'here'))
    showSigners(signers.slice(0, LINES))
    showText('all-signers', signers.length > LINES ? `All ${signers.length} signers` : '')

    const sources = network.sources.filter((source) => source.pair === state.pair)
    byId('sources-section', HTMLElement).hidden = sources.length === 0
    showSources(
      sources.map(({ name, price, time, problem }): Line => {
        if (problem !== null && !notice.includes(problem))
          return { key: name, state: 'missing', cells: [name, problem] }
        const shown = price === null ? '–' : displayPrice(price, decimalsIn(rounds))
        const received = time === null ? '' : ago(nowMs - Date.parse(time))
        return { key: name, state: problem === null ? 'here' : 'behind', cells: [name, shown, received] }
      }),
    )
  }
}
