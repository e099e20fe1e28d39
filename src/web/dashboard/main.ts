import { initThemeButton, markCurrentPage } from '../site/header.ts'
import { renderChartPlaceholder } from './chart-placeholder.ts'
import { createChartView } from './chart-view.ts'
import { createDialog } from './dialog.ts'
import { announce, byId, patch, showText } from './dom.ts'
import { watchEvents } from './event-stream.ts'
import { SECOND, formatDate } from './format.ts'
import { renderHeader } from './header-view.ts'
import { getLiveRound } from './live-round.ts'
import { initNetworkPage, renderNetwork } from './network-page.ts'
import { createStore } from './page-data.ts'
import { type Choices, linkChoice, linkFault, linkTo, readLink } from './page-link.ts'
import { type Page, constantsOf } from './page-state.ts'
import { openPastPrices } from './past-prices.ts'
import { roundsSection, sourcesSection } from './price-tables.ts'
import { decimalsIn, priceWithSign } from './price-text.ts'
import { noticeText, renderIntro, renderPrice } from './price-view.ts'
import { openMoment, openRound } from './round-details.ts'
import { initRoundPanel, renderRoundPanel } from './round-panel.ts'
import { drawSignerTable } from './signer-table.ts'
import { withUnstoredRounds } from './unstored-rounds.ts'
import { usageParts } from './usage.ts'

const REFRESH_INTERVAL_MS = 30_000
/** The page appears when all is loaded, so that nothing moves; or after this time. */
const LOADING_LIMIT_MS = 1_000
/** Data is loaded when the event stream is open, so that no event is missed in between; or after this time. */
const STREAM_LIMIT_MS = 300

const store = createStore(readLink(), render)
const dialog = createDialog(currentPage, () => history.replaceState(null, '', linkTo({ at: null })))
const chart = createChartView(currentPage())
/** The moment that the address names, until its price is shown. */
let linkedMs = readLink().atMs
let announcedRound = 0

function currentPage(): Page {
  const { checker, update, reasonOf } = store
  return { ...withUnstoredRounds(store.current()), checker, update, reasonOf, choose, open: dialog.show }
}

function render(): void {
  const page = currentPage()
  const { network, pair, isShown } = page
  renderHeader(page)
  dialog.update()
  if (network === null) return
  const fault = linkFault(location.search, constantsOf(page).pairs)
  showText('link-fault', fault ?? '')
  const isNetwork = network.role === 'bootstrap' || page.isNetworkPage
  markCurrentPage(isNetwork ? 'network' : 'price')
  byId('loading').hidden = isShown
  byId('price').hidden = !isShown || isNetwork
  byId('network').hidden = !isShown || !isNetwork
  if (isShown && pair !== null && linkedMs !== undefined) {
    if (fault === undefined) openMoment(page, linkedMs)
    linkedMs = undefined
  }
  renderPrice(page)
  if (isNetwork) renderNetwork(page, network)
  else renderPricePage(page)
}

function renderPricePage(page: Page): void {
  const round = getLiveRound(page)
  if (round === null) return
  renderIntro(page)
  renderRoundPanel(page, round)
  renderChartPlaceholder(page, round)
  chart.render(page)
  const notice = noticeText(page, round)
  showText('notice', notice)
  patch(byId('lists'), roundsSection(page), drawSignerTable(page), sourcesSection(page, notice))
}

/** Renders just after each full second, so that countdowns neither skip a second nor show one twice. */
function renderEverySecond(): void {
  store.update()
  setTimeout(renderEverySecond, SECOND - (store.current().nowMs % SECOND))
}

function followHash(): void {
  store.update({ isNetworkPage: location.hash === '#network' })
}

/** Shows something else, which the address names from then on; always with the pair, since there can be others later. */
function choose(choices: Choices): void {
  linkChoice({ pair: store.current().pair, at: null, ...choices })
  followLink()
}

/** Shows what the address names. */
function followLink(): void {
  const link = readLink()
  store.select(link)
  if (link.atMs === undefined) dialog.close()
  else openMoment(currentPage(), link.atMs)
}

initThemeButton()
initNetworkPage(currentPage)
initRoundPanel(currentPage)
followHash()
byId('pair').addEventListener('change', () => choose({ pair: byId('pair', HTMLSelectElement).value }))
byId('proof').addEventListener('click', () => openRound(currentPage(), currentPage().rounds[0]))
byId('past').addEventListener('click', () => openPastPrices(currentPage()))
byId('use').addEventListener('click', () => {
  const { network, pair } = store.current()
  if (network !== null && pair !== null)
    dialog.show(() => ({ title: 'Use this price', load: () => usageParts(network, pair) }))
})
addEventListener('popstate', followLink)
for (const event of ['beforeprint', 'afterprint']) {
  addEventListener(event, () => {
    const isPrinting = event === 'beforeprint'
    // The chart is drawn for the width of the paper.
    document.documentElement.classList.toggle('printing', isPrinting)
    chart.resize()
    showText('printed', isPrinting ? `${formatDate(store.current().nowMs)}, ${location.href}` : '')
  })
}
addEventListener('hashchange', () => {
  followHash()
  // The network page lists more rows than the price page keeps.
  if (store.current().isNetworkPage) store.refresh()
  render()
  scrollTo(0, 0)
  byId(byId('price').hidden ? 'network' : 'price').focus({ preventScroll: true })
})

watchEvents((message) => {
  store.receive(message)
  const { kind, data } = message
  const { pair, rounds } = store.current()
  if (kind !== 'round' || data.pair !== pair || data.round <= announcedRound) return
  announcedRound = data.round
  announce(`New price: ${pair} ${priceWithSign(data, decimalsIn(rounds))}`)
})
setInterval(store.refresh, REFRESH_INTERVAL_MS)
setTimeout(() => store.update({ isShown: true }), LOADING_LIMIT_MS)
renderEverySecond()
setTimeout(() => {
  if (store.current().connection !== 'live') store.loadAll()
}, STREAM_LIMIT_MS)
