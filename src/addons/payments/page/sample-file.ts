import { buildPath, fetchJson } from '../../../api/web/site/api-client.ts'
import { formatTime } from '../../../api/web/site/ui/time-format.ts'
import { computeFinalTimeMs } from '../../../protocol/finality.ts'

/** The fields of `/v1/rounds` that the sample needs. */
interface RoundsResponse {
  readonly rounds: readonly { readonly round: number; readonly time: string; readonly final: boolean }[]
}

/** The sample uses the oldest of this many rounds. With the default round length, their day is signed, so they can be proven. */
const ROUND_COUNT = 300

/** Names would raise the question about unread text before a visitor has seen any result. */
const PAYMENTS = [
  { order: '1041', amount: '1.2', status: 'paid' },
  { order: '1042', amount: '0.5', status: 'paid' },
  { order: '1043', amount: '0.8', status: 'failed' },
  { order: '1044', amount: '2', status: 'paid' },
]

/**
 * Creates a shop's CSV file with payments at times for which the node has prices. A file with fixed times would have no
 * prices in a network that started later.
 *
 * @throws if the network has no final price for the pair yet
 */
export async function createSampleCsv(pair: string, intervalMs: number): Promise<string> {
  const { rounds } = await fetchJson<RoundsResponse>(buildPath('/v1/rounds', { pair, limit: ROUND_COUNT }))
  // The valuation doesn't rely on the node's word that a round is final, and may wait a little longer.
  const finalRounds = rounds.filter(({ final, round }) => final && computeFinalTimeMs(round, intervalMs) <= Date.now())
  const times = finalRounds.map(({ time }) => time).toReversed()
  if (times.length === 0) {
    const advice = formatRetryAdvice(rounds.at(-1)?.round, intervalMs)
    throw new Error(`The sample needs a final price for ${pair}, but this node has none yet. ${advice}`)
  }

  const [asset = ''] = pair.split('-')
  const rows = PAYMENTS.map(({ order, amount, status }, index) => {
    const time = times[index] ?? times.at(-1)
    return [time, order, asset, amount, status].join(',')
  })
  return ['Date,Order,Asset,Amount,Status', ...rows, ''].join('\n')
}

function formatRetryAdvice(oldestRound: number | undefined, intervalMs: number): string {
  const nowMs = Date.now()
  if (oldestRound !== undefined) {
    const finalTimeMs = computeFinalTimeMs(oldestRound, intervalMs)
    if (finalTimeMs > nowMs) return `Try again after ${formatTime(finalTimeMs, nowMs)}.`
  }
  return 'A price becomes final a minute or two after the next round has ended.'
}
