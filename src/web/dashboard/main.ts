import { initThemeButton, markCurrentPage } from '../site/header.ts'
import { renderChartPlaceholder } from './chart/chart-placeholder.ts'
import { createChartView } from './chart/chart-view.ts'
import { createDialog } from './ui/dialog.ts'
import { announce, getElement, patchChildren, showText } from './ui/dom.ts'
import { watchEvents } from './state/event-stream.ts'
import { SECOND_MS, formatDateTime } from './ui/format.ts'
import { renderHeader } from './network/header-status.ts'
import { getLiveRound } from './round/live-round.ts'
import { initNetworkPage, renderNetworkPage } from './network/network-page.ts'
import { createStore } from './state/store.ts'
import { type LinkChanges, pushLinkChanges, validatePageLink, buildPageUrl, parsePageLink } from './state/page-link.ts'
import { type Page, getConstants } from './state/page-state.ts'
import { openPastPrices } from './price/past-prices.ts'
import { drawRecentPrices, drawSourceTable } from './price/price-tables.ts'
import { chooseDecimalsForRounds, formatPriceWithSymbol } from './ui/price-format.ts'
import { getNotice, renderIntro, renderPrice } from './price/latest-price.ts'
import { openPriceAtTime, openPriceDialog } from './price/price-dialog.ts'
import { initRoundPanel, renderRoundPanel } from './round/round-panel.ts'
import { drawSignerTable } from './signers/signer-table.ts'
import { withUnstoredRounds } from './state/unstored-rounds.ts'
import { loadUsageExamples } from './price/usage-dialog.ts'

const REFRESH_INTERVAL_MS = 30_000
/** The page appears when all is loaded, so that nothing moves; or after this time. */
const MAX_LOADING_MS = 1_000
/** Data is loaded when the event stream is open, so that no event is missed in between; or after this time. */
const MAX_STREAM_WAIT_MS = 300

const store = createStore(parsePageLink(), render)
const dialog = createDialog(getCurrentPage, () => history.replaceState(null, '', buildPageUrl({ at: null })))
const chart = createChartView(getCurrentPage())
/** The moment that the address names, until its price is shown. */
let linkedMs = parsePageLink().atMs
let announcedRound = 0

function getCurrentPage(): Page {
  const { checker, update, reasonOf } = store
  return {
    ...withUnstoredRounds(store.current()),
    checker,
    update,
    getFailureReason: reasonOf,
    navigate: choose,
    openDialog: dialog.show,
  }
}

function render(): void {
  const page = getCurrentPage()
  const { network, pair, isShown } = page
  renderHeader(page)
  dialog.update()
  if (network === null) return
  const fault = validatePageLink(location.search, getConstants(page).pairs)
  showText('link-fault', fault ?? '')
  const isNetwork = network.role === 'bootstrap' || page.isNetworkPage
  markCurrentPage(isNetwork ? 'network' : 'price')
  getElement('loading').hidden = isShown
  getElement('price').hidden = !isShown || isNetwork
  getElement('network').hidden = !isShown || !isNetwork
  if (isShown && pair !== null && linkedMs !== undefined) {
    if (fault === undefined) openPriceAtTime(page, linkedMs)
    linkedMs = undefined
  }
  renderPrice(page)
  if (isNetwork) renderNetworkPage(page, network)
  else renderPricePage(page)
}

function renderPricePage(page: Page): void {
  const round = getLiveRound(page)
  if (round === null) return
  renderIntro(page)
  renderRoundPanel(page, round)
  renderChartPlaceholder(page, round)
  chart.render(page)
  const notice = getNotice(page, round)
  showText('notice', notice)
  patchChildren(getElement('lists'), drawRecentPrices(page), drawSignerTable(page), drawSourceTable(page, notice))
}

/** Renders just after each full second, so that countdowns neither skip a second nor show one twice. */
function renderEverySecond(): void {
  store.update()
  setTimeout(renderEverySecond, SECOND_MS - (store.current().nowMs % SECOND_MS))
}

function followHash(): void {
  store.update({ isNetworkPage: location.hash === '#network' })
}

/** Shows something else, which the address names from then on; always with the pair, since there can be others later. */
function choose(choices: LinkChanges): void {
  pushLinkChanges({ pair: store.current().pair, at: null, ...choices })
  followLink()
}

/** Shows what the address names. */
function followLink(): void {
  const link = parsePageLink()
  store.select(link)
  if (link.atMs === undefined) dialog.close()
  else openPriceAtTime(getCurrentPage(), link.atMs)
}

initThemeButton()
initNetworkPage(getCurrentPage)
initRoundPanel(getCurrentPage)
followHash()
getElement('pair').addEventListener('change', () => choose({ pair: getElement('pair', HTMLSelectElement).value }))
getElement('proof').addEventListener('click', () => openPriceDialog(getCurrentPage(), getCurrentPage().rounds[0]))
getElement('past').addEventListener('click', () => openPastPrices(getCurrentPage()))
getElement('use').addEventListener('click', () => {
  const { network, pair } = store.current()
  if (network !== null && pair !== null)
    dialog.show(() => ({ title: 'Use this price', load: () => loadUsageExamples(network, pair) }))
})
addEventListener('popstate', followLink)
for (const event of ['beforeprint', 'afterprint']) {
  addEventListener(event, () => {
    const isPrinting = event === 'beforeprint'
    // The chart is drawn for the width of the paper.
    document.documentElement.classList.toggle('printing', isPrinting)
    chart.resize()
    showText('printed', isPrinting ? `${formatDateTime(store.current().nowMs)}, ${location.href}` : '')
  })
}
addEventListener('hashchange', () => {
  followHash()
  // The network page lists more rows than the price page keeps.
  if (store.current().isNetworkPage) store.refresh()
  render()
  scrollTo(0, 0)
  getElement(getElement('price').hidden ? 'network' : 'price').focus({ preventScroll: true })
})

watchEvents((message) => {
  store.receive(message)
  const { kind, data } = message
  const { pair, rounds } = store.current()
  if (kind !== 'round' || data.pair !== pair || data.round <= announcedRound) return
  announcedRound = data.round
  announce(`New price: ${pair} ${formatPriceWithSymbol(data, chooseDecimalsForRounds(rounds))}`)
})
setInterval(store.refresh, REFRESH_INTERVAL_MS)
setTimeout(() => store.update({ isShown: true }), MAX_LOADING_MS)
renderEverySecond()
setTimeout(() => {
  if (store.current().connection !== 'live') store.loadAll()
}, MAX_STREAM_WAIT_MS)
