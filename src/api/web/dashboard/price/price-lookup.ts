/** The dialog that looks up the price at a time, for a link or for "Go to date". */

import { toSentence } from '../../../../lib/text.ts'
import { getRoundAt } from '../../../../protocol/statement.ts'
import type { ApiJson } from '../../../schemas/api-schemas.ts'
import { formatError } from '../../site/api-client.ts'
import type { RoundPrice } from '../../site/api-types.ts'
import { formatLinkTime } from '../../site/page-link.ts'
import { type Content, el } from '../../site/ui/dom.ts'
import { createButton, createParagraph } from '../../site/ui/elements.ts'
import { localizeMessage } from '../../site/ui/format.ts'
import { formatDateTime } from '../../site/ui/time-format.ts'
import { getLastPastDueRound } from '../state/missing-rounds.ts'
import { type Page, getSettings } from '../state/page-state.ts'
import { getPresentMs } from './link-times.ts'
import { fetchPriceAt, getPriceDialog } from './price-dialog.ts'

const REPEAT_DELAY_MS = 2_000

const FUTURE_MESSAGE = 'This time is in the future, so it has no price yet.'
const UNWRITTEN_MESSAGE = 'The round of this time has no price yet. This dialog keeps checking.'

/** The times of the prices before and after a time that has none. */
type NearestPrices = Partial<Pick<ApiJson<'Problem'>, 'before' | 'after'>>

type Answer = { readonly isFinal: boolean } & ({ readonly price: RoundPrice } | { readonly explanation: Content })

/** Opens a dialog with the price that was current at a time, and asks the node again until the answer is final. */
export function openPriceAtTime({ openDialog }: Page, timeMs: number): void {
  let answer: Answer = { isFinal: false, explanation: createParagraph('Loading…') }
  let nextLookupMs = 0

  async function updateAnswer(page: Page): Promise<void> {
    nextLookupMs = Infinity
    answer = await lookUp(page, timeMs)
    if (!answer.isFinal) nextLookupMs = Date.now() + REPEAT_DELAY_MS
    page.update({})
  }

  // The page renders every second, and only while the dialog is open does that call this function.
  openDialog((page) => {
    if (Date.now() >= nextLookupMs) void updateAnswer(page)
    if ('price' in answer) return getPriceDialog(page, answer.price, timeMs, { isLookup: true })
    return { title: `${page.pair}\n${formatDateTime(timeMs)}`, body: answer.explanation }
  })
}

async function lookUp(page: Page, timeMs: number): Promise<Answer> {
  const [latest] = page.rounds
  if (timeMs > getPresentMs(page)) return explainNoPrice(page, FUTURE_MESSAGE, { before: latest?.time ?? null })

  const requestedRound = getRoundAt(timeMs, getSettings(page).intervalMs)
  const hasReachedRound = latest !== undefined && latest.round >= requestedRound
  try {
    const price = await fetchPriceAt(page.pair, timeMs)
    if (price.final || price.round === requestedRound || hasReachedRound) {
      return { price, isFinal: price.final }
    }
    return explainNoPrice(page, UNWRITTEN_MESSAGE, { before: price.time })
  } catch (error) {
    const nearest = ((error as Error).cause ?? {}) as NearestPrices
    const isStillDue = nearest.after === null && requestedRound > getLastPastDueRound(page)
    const reason = isStillDue ? UNWRITTEN_MESSAGE : toSentence(localizeMessage(formatError(error)))
    return explainNoPrice(page, reason, nearest)
  }
}

/** Shows why there is no price, with buttons for the nearest prices. Only a later price shows that none will follow. */
function explainNoPrice({ navigate }: Page, reason: string, { before, after }: NearestPrices): Answer {
  const createPriceButton = (label: string, time: string): HTMLElement => {
    const timeMs = Date.parse(time)
    return createButton(`${label}: ${formatDateTime(timeMs)}`, () => navigate({ at: formatLinkTime(timeMs) }))
  }
  const buttons = el('p', { class: 'actions' }, [
    before && createPriceButton('Last price before', before),
    after && createPriceButton('First price after', after),
  ])
  return { isFinal: typeof after === 'string', explanation: [createParagraph(reason), buttons] }
}
