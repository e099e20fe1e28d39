import { type Html, html } from './html.ts'

/**
 * The header of every page that a node serves. `src/api/web/page/header.css` styles it, and `src/api/web/site/header.ts` makes it
 * interactive. All links are relative, because a reverse proxy may serve the node below a path.
 */

export type SitePage = 'price' | 'network' | 'payments' | 'check' | 'api' | 'peer'

export interface SiteHeaderOptions {
  /** The page that shows the header. Left out by the waiting room and the offline check page, whose headers have no links. */
  readonly page?: SitePage | undefined
  /** Static pages leave out `isSimulated` and `isBootstrap`. Their script calls `showNetworkInHeader` instead. */
  readonly isSimulated?: boolean
  readonly isBootstrap?: boolean
  /** Whose signatures the page accepts without a pin. Null on a page that knows no signers yet. */
  readonly trust?: TrustState | null
  /** Replaces the logo's image file, for a page that must not load other files. */
  readonly logo?: Html
}

export const SIMULATED_LABEL = 'Simulated prices'

/** What the header says about the signers whose signatures a page accepts. */
export const TRUST_LABELS = {
  reported: 'Signers reported by this node',
  'built-in': 'Signers built into this page',
  pasted: 'Signers that you pasted',
  checking: 'Checking your fingerprint…',
  pinned: 'Signers pinned',
  open: 'Pinned, but anyone can sign',
  unconfirmed: 'Fingerprint not confirmed',
} as const

export type TrustState = keyof typeof TRUST_LABELS

interface NavigationLink {
  readonly page: SitePage
  readonly label: string
  readonly href: string
  /** Used instead of `href` on the dashboard itself, because a link to a fragment keeps the query string and doesn't reload. */
  readonly fragment?: string
}

const LINKS: readonly NavigationLink[] = [
  { page: 'price', label: 'Price', href: './', fragment: '#price' },
  { page: 'network', label: 'Network', href: './#network', fragment: '#network' },
  { page: 'payments', label: 'Payments', href: 'value.html' },
  { page: 'check', label: 'Check', href: 'check' },
  { page: 'api', label: 'API', href: 'docs' },
]

export function renderSiteHeader(options: SiteHeaderOptions): Html {
  const { page, isSimulated = false, isBootstrap = false, logo = html`<img src="favicon.svg" alt="" />` } = options
  const { trust = 'reported' } = options
  const trustLabel = trust && html`<span id="signer-trust" data-state="${trust}">${TRUST_LABELS[trust]}</span>`
  // A hidden badge has no text, because previews of saved pages also show hidden elements.
  const badge = isSimulated
    ? html`<p class="simulated" id="simulated">${SIMULATED_LABEL}</p>`
    : html`<p class="simulated" id="simulated" hidden></p>`
  return html`<header class="site-header${isBootstrap && ' bootstrap'}">
      ${renderBrand(logo, page)} ${badge}
      <div class="header-status">${renderStatus(page)} ${trustLabel ?? undefined}</div>
      ${page && renderNavigation(page)}
      <button
        type="button"
        id="theme"
        aria-label="Dark theme"
        title="Switch between the light and dark themes"
      ></button>
    </header>
    <p class="problem" id="pin-problem" role="alert" hidden></p>`
}

/**
 * Replaces the comment `<!-- site-header: PAGE -->` in a static page with the header. The build calls this.
 *
 * @throws if the page has no such comment
 */
export function insertSiteHeader(source: string, fileName: string): string {
  const placeholder = /<!-- site-header: (?<page>\w+) -->/
  if (!placeholder.test(source)) {
    throw new Error(`${fileName} has no placeholder for the header: add the comment <!-- site-header: PAGE --> to it`)
  }
  return source.replace(placeholder, (_comment, page: SitePage) => renderSiteHeader({ page }).text)
}

function isDashboard(page: SitePage | undefined): boolean {
  return page === 'price' || page === 'network'
}

function renderBrand(logo: Html, page: SitePage | undefined): Html {
  if (page === undefined) return html`<p class="brand">${logo} gossip-price</p>`
  return html`<a class="brand" href="${isDashboard(page) ? '#price' : './'}">${logo} gossip-price</a>`
}

/** Only the pages that keep a connection open have a status to show. */
function renderStatus(page: SitePage | undefined): Html | undefined {
  if (isDashboard(page)) {
    return html`<span role="status"><a class="summary" id="summary" href="#network">Connecting…</a></span>`
  }
  if (page !== 'peer') return undefined
  return html`<span class="summary" id="summary" role="status" data-connection="connecting">Connecting…</span>`
}

function renderNavigation(currentPage: SitePage): Html {
  const links = LINKS.map(({ page, label, href, fragment = href }) => {
    const target = isDashboard(currentPage) ? fragment : href
    return html`<a href="${target}" data-page="${page}" aria-current="${page === currentPage ? 'page' : 'false'}"
      >${label}</a
    >`
  })
  return html`<nav aria-label="Main">${links}</nav>`
}
