/** Adds behavior to the header that all pages share. `src/api/pages/site-header.ts` renders its HTML. */

import { type Result, isErr } from '../../../lib/result.ts'
import { SIMULATED_LABEL, type SitePage, TRUST_LABELS, type TrustState } from '../../pages/site-header.ts'
import type { Pin } from './pin.ts'

const THEME_STORAGE_KEY = 'gossip-price-theme'

/** The fields of `/v1/network` that the header depends on. */
export interface HeaderNetwork {
  readonly simulated: boolean
  readonly role?: string
}

/** Shows the badge of a simulated network, and hides the links to prices on a bootstrap node. */
export function showNetworkInHeader({ simulated, role }: HeaderNetwork): void {
  document.querySelector('.site-header')?.classList.toggle('bootstrap', role === 'bootstrap')
  const badge = findInHeader('#simulated')
  // The dashboard calls this on every render, so leave the badge alone unless it has to change.
  const isBadgeVisible = !badge.hidden
  if (isBadgeVisible === simulated) return
  badge.hidden = !simulated
  badge.textContent = simulated ? SIMULATED_LABEL : ''
}

/** Whose signatures a page accepts. */
export interface PageTrustStatus {
  readonly state: TrustState
  /** Why the reader's pin can't be used, and what to do. */
  readonly problem?: string
}

/** Returns the status of a page that has not yet compared the pin with a network. */
export function getInitialTrust(pin: Pin): PageTrustStatus {
  if (isErr(pin)) return getPinnedTrust(pin)
  return { state: pin === null ? 'reported' : 'checking' }
}

/** @param confirmed - the signers that the pin has confirmed, which are null in an open network */
export function getPinnedTrust(confirmed: Result<{ readonly signers: unknown }>): PageTrustStatus {
  if (isErr(confirmed)) return { state: 'unconfirmed', problem: confirmed.error }
  return { state: confirmed.signers === null ? 'open' : 'pinned' }
}

/** Shows in the header whose signatures the page accepts, and below it any problem with the pin. */
export function showTrust({ state, problem = '' }: PageTrustStatus): void {
  const label = findInHeader('#signer-trust')
  const banner = findInHeader('~ #pin-problem')
  // The dashboard calls this on every render, and screen readers announce every assignment to the banner.
  if (label.dataset['state'] === state && banner.textContent === problem) return
  label.dataset['state'] = state
  label.textContent = TRUST_LABELS[state]
  banner.textContent = problem
  banner.hidden = problem === ''
}

/** Marks a link as the current page. The dashboard needs this because it switches views without loading a page. */
export function markCurrentPage(page: SitePage): void {
  for (const link of findInHeader('nav').querySelectorAll('a')) {
    const value = link.dataset['page'] === page ? 'page' : 'false'
    if (link.getAttribute('aria-current') !== value) link.setAttribute('aria-current', value)
  }
}

/**
 * Makes the theme button switch between light and dark. `early.js` applies the stored choice before the first paint.
 *
 * @param onTheme - called immediately, and again whenever the theme changes
 */
export function initThemeButton(onTheme?: (isDark: boolean) => void): void {
  const button = findInHeader('#theme')
  const { dataset } = document.documentElement
  const systemPrefersDark = matchMedia('(prefers-color-scheme: dark)')

  function isDark(): boolean {
    const chosenTheme = dataset['theme']
    if (chosenTheme === undefined) return systemPrefersDark.matches
    return chosenTheme === 'dark'
  }

  function updateButton(): void {
    button.setAttribute('aria-pressed', String(isDark()))
    onTheme?.(isDark())
  }

  function toggleTheme(): void {
    const theme = isDark() ? 'light' : 'dark'
    // Choosing the system's theme removes the override, so that the page follows the system again.
    const systemTheme = systemPrefersDark.matches ? 'dark' : 'light'
    if (theme === systemTheme) delete dataset['theme']
    else dataset['theme'] = theme

    try {
      localStorage.setItem(THEME_STORAGE_KEY, theme === systemTheme ? 'auto' : theme)
    } catch {
      // Storage is disabled, so the choice only lasts until the page is closed.
    }
    updateButton()
  }

  button.addEventListener('click', toggleTheme)
  systemPrefersDark.addEventListener('change', updateButton)
  updateButton()
}

function findInHeader(selector: string): HTMLElement {
  const element = document.querySelector<HTMLElement>(`.site-header ${selector}`)
  if (element === null) throw new Error(`the page's header has no ${selector}`)
  return element
}
