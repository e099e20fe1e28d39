import { counted } from '../../lib/text.ts'
import { byId, setAttributes, showText } from './dom.ts'
import type { PageState } from './page-state.ts'
import { attendanceOf, faultsOf, getPriceProblems, isNotSigning, isStarting } from './signers.ts'

/** Shows the state of the connection and of the signers, with a link to the view for operators. */
export function renderHeader(state: PageState): void {
  showSimulated(state.network?.simulated === true)
  const { text, isWell } = summaryOf(state)
  showText('summary', text, { 'data-connection': state.connection, class: ['summary', !isWell && 'warn'] })
}

/** Other pages do not have the text, since previews of saved ones show hidden texts, too. */
export function showSimulated(isSimulated: boolean): void {
  showText('simulated', isSimulated ? 'simulated: worth nothing' : '')
}

/** The connection, this node and the signers in a few words. */
export function summaryOf(state: PageState): { readonly text: string; readonly isWell: boolean } {
  const { network, connection } = state
  if (connection === 'lost') return { text: 'no connection', isWell: false }
  if (network === null) return { text: state.networkError ?? 'connecting…', isWell: state.networkError === null }
  if (faultsOf(state).own.length > 0) return { text: 'this node has problems', isWell: false }
  const { signers, absent, present, conditions } = attendanceOf(state)
  const problems = getPriceProblems(state)
  const overdue = problems.flatMap(({ code, pairs }) => (code === 'overdue' ? pairs : []))
  // With too few signers online, their number says more.
  if (overdue.length > 0 && network.health.ready) {
    return { text: `${overdue.length === 1 ? overdue.join() : counted(overdue.length, 'pair')} overdue`, isWell: false }
  }
  if (problems.some(({ code }) => code !== 'overdue')) return { text: 'this node has problems', isWell: false }
  const notSigning = signers.filter((signer) => !absent.includes(signer) && isNotSigning(state, signer)).length
  if (notSigning > 0) return { text: `${present - notSigning} of ${signers.length} signers signing`, isWell: false }
  const isReady = network.health.ready || isStarting(state)
  const isWell = isReady && [...conditions.values()].every((condition) => condition === 'here')
  return { text: `${present} of ${signers.length} signers online`, isWell }
}

const THEME_KEY = 'gossip-price-theme'

/** The button for light and dark colours; `early.js` applies the stored choice. */
export function initThemeButton(): void {
  const button = byId('theme')
  const { dataset } = document.documentElement
  const system = matchMedia('(prefers-color-scheme: dark)')
  const isDark = (): boolean => (dataset['theme'] ?? (system.matches ? 'dark' : 'light')) === 'dark'
  const update = (): void => setAttributes(button, { 'aria-pressed': String(isDark()) })
  button.addEventListener('click', () => {
    const theme = isDark() ? 'light' : 'dark'
    // The choice of the system needs no other one, and may change later.
    const isSystem = (theme === 'dark') === system.matches
    if (isSystem) delete dataset['theme']
    else dataset['theme'] = theme
    try {
      localStorage.setItem(THEME_KEY, isSystem ? 'auto' : theme)
    } catch {
      // Storage is disabled: the choice lasts until the page is closed.
    }
    update()
  })
  system.addEventListener('change', update)
  update()
}
