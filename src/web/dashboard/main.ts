import { fetchJson } from './api-client.ts'
import type { Explanation, LiveEvent } from './api-types.ts'
import { type TimeWindow, rangeOf } from './chart-data.ts'
import { createChartView } from './chart-view.ts'
import { Dialog, type DialogContent, list, paragraph } from './dialog.ts'
import { announce, byId, el, setText } from './dom.ts'
import { formatDate, localText } from './format.ts'
import { initThemeButton, renderHeader } from './header-view.ts'
import { createListsView } from './lists-view.ts'
import { createNetworkPage } from './network-page.ts'
import { networkNow } from './network-time.ts'
import { FailureReasons, renderNotice } from './missing-rounds.ts'
import { createNextView, explainNext } from './next-view.ts'
import { nodeDetails } from './node-text.ts'
import { createLoader } from './page-data.ts'
import {
  linkChoice,
  linkFault,
  linkTo,
  linkedChoice,
  linkedMoment,
  linkedPair,
  linkedTime,
  linkedWindow,
  showLinkFault,
} from './page-link.ts'
import { LINES, type PageState, PageStore, afterEvent, shownRounds, withZoom } from './page-state.ts'
import { decimalsIn, priceWithSign } from './price-text.ts'
import { renderPrice } from './price-view.ts'
import { type PriceOfRound, findPrice, roundDetails, statementDetails } from './round-details.ts'
import { RowChecker, rowOf, rowOfPrice } from './row-checker.ts'
import { createRoundsView, createStatementsView } from './price-tables.ts'
import { watchEvents } from './shared-stream.ts'
import { createSignedDaysView, daysContent } from './signed-days.ts'
import { signerContent } from './signer-history.ts'
import { UnstoredRounds } from './unstored-rounds.ts'
import { usageParts } from './usage.ts'

/** For countdowns, milliseconds. */
const RENDER_INTERVAL_MS = 500
const REFRESH_INTERVAL_MS = 30_000
/** The page appears when all is loaded, so that nothing moves; or after this time. */
const LOADING_LIMIT_MS = 1_000
/** Data is loaded when the event stream is open, so that no event is missed in between; or after this time. */
const STREAM_LIMIT_MS = 300

const store = new PageStore(render)
const unstored = new UnstoredRounds()
const checker = new RowChecker(new URLSearchParams(location.search).get('pin'), store)
const reasons = new FailureReasons(() => store.schedule())
const data = createLoader(store, forgetAnswers, showPage)
const dialog = new Dialog(() => {
  if (linkedChoice('at') !== null) history.replaceState(null, '', linkTo({ at: null }))
})
const priceMain = byId('price', HTMLElement)
const networkMain = byId('network', HTMLElement)
const renderNext = createNextView(openNext)
const chartView = createChartView(reasons, {
  onRange: (range) => choose({ range, from: null, to: null }),
  onZoom: zoomTo,
  onOpen: openNumber,
})
const renderLists = createListsView((signer) => dialog.show(() => signerContent(shownState(), signer)))
const renderRounds = createRoundsView(checker, openNumber)
const renderSignedDays = createSignedDaysView(checker, (falsePrice) => {
  if (falsePrice === undefined) openDays()
  else openRound(falsePrice)
})
const renderNetwork = createNetworkPage((key) => dialog.show(() => nodeDetails(store.state, key)))
const renderStatements = createStatementsView(checker, openStatement)

let isShown = false
/** The moment that the address names, until its price is shown. */
let linkedMs = linkedMoment(location.search)
let announcedRound = 0

/** What the page shows: prices that wait for the database, too. */
function shownState(): PageState {
  return unstored.addTo(store.state, networkNow())
}

function render(): void {
  const nowMs = networkNow()
  const state = shownState()
  const { network, rounds } = state
  renderHeader(state, nowMs)
  dialog.update()
  if (network === null) return
  showLinkFault(network.constants?.pairs ?? [])
  const isBootstrap = network.role === 'bootstrap'
  const isNetwork = isBootstrap || location.hash === '#network'
  document.documentElement.dataset['role'] = network.role
  byId('loading', HTMLElement).hidden = isShown
  priceMain.hidden = !isShown || isNetwork
  networkMain.hidden = !isShown || !isNetwork
  const [newest] = rounds
  renderPrice(state, nowMs, newest && checker.check(rowOf(newest)))
  if (isNetwork) {
    renderNetwork(state, nowMs)
    if (!isBootstrap) renderStatements(state, nowMs)
    return
  }
  renderNext(state, nowMs)
  chartView.render(state, nowMs)
  const notice = renderNotice(state, nowMs, reasons)
  renderSignedDays(state)
  renderRounds(state, nowMs)
  renderLists(state, nowMs, notice)
}

/** Before data is loaded again. */
function forgetAnswers(): void {
  checker.forgetFailures()
  reasons.refresh()
}

function showPage(): void {
  isShown = true
  store.schedule()
  const { network, pair } = store.state
  if (linkedMs === undefined || network === null || pair === null) return
  if (linkFault(location.search, network.constants?.pairs ?? []) === undefined) openMoment(linkedMs)
  linkedMs = undefined
}

/** @param selected - undefined for the selected range */
function zoomTo(selected: TimeWindow | undefined): void {
  // To the second, so that the address is short.
  choose({
    from: selected === undefined ? null : linkedTime(Math.floor(selected.fromMs / 1_000) * 1_000),
    to: selected === undefined ? null : linkedTime(Math.ceil(selected.toMs / 1_000) * 1_000),
  })
}

function openDays(): void {
  dialog.show(() =>
    daysContent(store.state, (window) => {
      zoomTo(window)
      // On phones it is further down.
      byId('chart', HTMLElement).focus()
    }),
  )
}

function openRound(round: PriceOfRound | undefined): void {
  if (round !== undefined) dialog.show(() => priceContent(round))
}

/** @param askedMs - the moment whose price it is */
function priceContent(round: PriceOfRound, askedMs?: number): DialogContent {
  const { pair, time, id } = round
  const observedMs = Date.parse(time)
  const at = linkedTime(askedMs ?? observedMs)
  const link = new URL(linkTo({ pair, at, range: null, from: null, to: null }))
  link.hash = ''
  const asked =
    askedMs === undefined || askedMs === observedMs
      ? []
      : [paragraph(`This was the price at ${formatDate(askedMs)}: the last one that was observed by then.`)]
  return {
    title: titleOf(round, time, decimalsIn(store.state.rounds)),
    parts: asked,
    load: () => roundDetails(round, { checker, state: store.state, link: link.href }),
    version: id,
  }
}

/** Shows the price at a moment. */
function askMoment(ms: number): void {
  choose({ at: linkedTime(ms) })
}

function openMoment(ms: number): void {
  const pair = store.state.pair ?? ''
  let found: PriceOfRound | undefined
  const load = async (): Promise<readonly HTMLElement[]> => {
    const result = await findPrice({ pair, ms }, askMoment)
    if (!('price' in result)) return result
    found = result
    return [paragraph('Loading…')]
  }
  dialog.show(() => (found === undefined ? { title: `${pair}\n${formatDate(ms)}`, load } : priceContent(found, ms)))
}

function openNumber(number: number): void {
  const round = shownRounds(shownState()).find((each) => each.round === number)
  const { intervalMs = 0 } = store.state.network?.constants ?? {}
  const title = `A round without a price\n${formatDate(number * intervalMs)}`
  if (round !== undefined) openRound(round)
  else dialog.show(() => ({ title, load: () => explain(`/v1/rounds/${number}/why`) }))
}

function openNext(): void {
  dialog.show(() => {
    const { texts, path, version } = explainNext(shownState(), networkNow())
    return { title: 'The next price', parts: texts.map((text) => paragraph(text)), load: () => explain(path), version }
  })
}

/** A price, and below it the date and time at which it was observed. */
function titleOf(price: Parameters<typeof priceWithSign>[0], time: string, decimals?: number): string {
  return `${price.pair}: ${priceWithSign(price, decimals)}\n${formatDate(Date.parse(time))}`
}

function openStatement(id: string): void {
  dialog.show(() => {
    const { prices, statements } = store.state
    const price = prices.find((each) => each.id === id)
    const pending = statements.find((each) => each.id === id)
    if (price === undefined && pending !== undefined) {
      const { phase, signers, refusals } = pending
      return {
        title: titleOf(pending, pending.observedTime),
        load: () => explain(`/v1/statements/${encodeURIComponent(id)}/why`),
        version: [phase, signers.length, refusals.length].join(),
      }
    }
    return (
      price && {
        title: titleOf(price, price.observedTime),
        load: async () => statementDetails(await checker.checkNow(rowOfPrice(price)), checker, store.state),
        version: 'committed',
      }
    )
  })
}

async function explain(path: string): Promise<readonly HTMLElement[]> {
  const explanation = await fetchJson<Explanation>(path)
  const { sentences, failures = [], statements = [], wouldPass = null } = explanation
  // A signer is missing for each statement of a round, usually for the same reason.
  const absences = explanation.missing ?? statements.flatMap((statement) => statement.missing ?? [])
  const missing = [...new Map(absences.map((absence) => [absence.signer, absence])).values()]
  return [
    ...failures.map(({ pair, reason }) => paragraph(localText(`${pair}: ${reason}.`), 'verification')),
    el('h3', {}, 'What this node knows'),
    list(sentences.map((sentence) => localText(sentence))),
    ...(missing.length === 0
      ? []
      : [el('h3', {}, 'Missing signatures'), list(missing.map(({ sentence }) => localText(sentence)))]),
    ...(wouldPass === null ? [] : [el('h3', {}, 'Needed for a quorum'), paragraph(localText(wouldPass))]),
  ]
}

const OF_STATEMENTS: ReadonlySet<string> = new Set(['statement', 'signature', 'refusal', 'price'])

function onEvent(event: LiveEvent): void {
  const before = store.state
  store.update(afterEvent(before, event, networkNow()))
  if (event.kind === 'reset') data.loadAll()
  // The database may have stopped or begun to respond.
  if (event.kind === 'health') void data.refresh()
  if (OF_STATEMENTS.has(event.kind)) data.reloadStatements()
  const hasChanged = event.kind === 'node' && before.nodes.get(event.data.signer)?.node.state !== event.data.state
  // This node has just asked its exchanges.
  const isOwn = event.kind === 'statement' && event.data.proposer === before.network?.self
  if (event.kind === 'peer' || hasChanged || isOwn) data.reloadNetwork()
  if (event.kind !== 'round' || event.data.pair !== store.state.pair || event.data.round <= announcedRound) return
  announcedRound = event.data.round
  announce(`New price: ${event.data.pair} ${priceWithSign(event.data, decimalsIn(store.state.rounds))}`)
}

initThemeButton()
const pairs = byId('pair', HTMLSelectElement)
pairs.addEventListener('change', () => choose({ pair: pairs.value }))
byId('proof', HTMLButtonElement).addEventListener('click', () => openRound(shownState().rounds[0]))
byId('older', HTMLButtonElement).addEventListener('click', () => {
  store.update({ lines: store.state.lines + 4 * LINES })
})
byId('at-form', HTMLFormElement).addEventListener('submit', (event) => {
  event.preventDefault()
  // In the time zone of this browser, like all times on the page.
  askMoment(new Date(byId('at', HTMLInputElement).value).getTime())
})
byId('days', HTMLButtonElement).addEventListener('click', openDays)
byId('use', HTMLButtonElement).addEventListener('click', () => {
  const { network, pair } = store.state
  if (network !== null && pair !== null)
    dialog.show(() => ({ title: 'Use this price', load: () => usageParts(network, pair) }))
})
/** Shows something else, which the address names from then on; always with the pair, since there can be others later. */
function choose(choices: Parameters<typeof linkChoice>[0]): void {
  linkChoice({ pair: store.state.pair, at: null, ...choices })
  followLink()
}

/** Shows what the address names. */
function followLink(): void {
  const { network, pair, range, zoom } = store.state
  const linked = {
    pair: linkedPair(network?.constants?.pairs ?? []),
    range: rangeOf(linkedChoice('range') ?? '').id,
    window: linkedWindow(location.search),
  }
  const shown = { pair: pair ?? '', range, window: zoom?.window }
  if (JSON.stringify(linked) !== JSON.stringify(shown)) void data.select(linked)
  const ms = linkedMoment(location.search)
  if (ms === undefined) dialog.close()
  else openMoment(ms)
}

addEventListener('popstate', followLink)
for (const event of ['beforeprint', 'afterprint']) {
  addEventListener(event, () => {
    // The chart is drawn for the width of the paper.
    document.documentElement.classList.toggle('printing', event === 'beforeprint')
    chartView.resize()
    setText(byId('printed', HTMLElement), `${formatDate(networkNow())}, ${location.href}`)
  })
}
addEventListener('hashchange', () => {
  render()
  const main = priceMain.hidden ? networkMain : priceMain
  scrollTo(0, 0)
  main.focus({ preventScroll: true })
})

const linkedPairName = linkedChoice('pair')?.toUpperCase() ?? null
const linkedRange = rangeOf(linkedChoice('range') ?? '').id
store.update(withZoom({ ...store.state, pair: linkedPairName, range: linkedRange }, linkedWindow(location.search)))
watchEvents((message) => {
  if (message.kind === 'event') return onEvent(message.event)
  store.update({ connection: message.kind === 'open' ? 'live' : 'lost' })
  if (message.kind === 'open') data.loadAll()
})
setInterval(() => store.schedule(), RENDER_INTERVAL_MS)
setInterval(() => void data.refresh(), REFRESH_INTERVAL_MS)
setTimeout(showPage, LOADING_LIMIT_MS)
setTimeout(() => {
  if (store.state.connection !== 'live') data.loadAll()
}, STREAM_LIMIT_MS)
