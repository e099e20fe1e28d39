import { parseExchangeResponse, findErrorMessage } from '../src/sources/exchange-response.ts'
import { SourceError } from '../src/core/price-source.ts'
import { EXCHANGES, type Exchange } from '../src/sources/exchanges.ts'
import { formatPrice, parsePrice } from '../src/protocol/price.ts'
import { type Target, bytesOf, rule, textOf } from './target.ts'

const ASKED = {
  serverName: 'the source',
  pairs: ['ETH-USD', 'ETH-EUR', 'ETH-__proto__', 'ETH-constructor'],
  observedAtMs: 1,
}
const LONGEST_REASON = 600

/** Responses of exchanges. Each input is read as the response of every one. */
export const exchangeAnswer: Target = {
  name: 'exchange-answer',
  about: 'responses of exchanges, including error messages',
  form: 'json',
  words: [
    'data',
    'rates',
    'currency',
    'USD',
    'EUR',
    'ETH',
    '"3021.455"',
    '3021.455',
    '"0"',
    'errors',
    'error',
    'message',
    'result',
    'last',
    'timestamp',
    '<html>',
  ],
  seeds: () =>
    [
      '{"data":{"currency":"ETH","rates":{"USD":"3021.455","EUR":"2900.1","BTC":"0.03"}}}',
      '{"data":{"currency":"ETH","rates":{"USD":3021.455,"EUR":"0"}}}',
      '{"data":{"rates":{"__proto__":"1.5","constructor":"2","USD":"1e3"}}}',
      '{"errors":[{"id":"invalid_request","message":"Invalid currency (X)"}]}',
      '{"error":[],"result":{"XETHZUSD":[["3021.45000","0.5",0.1,"b","m","",1]],"last":"1"}}',
      '{"error":["EQuery:Unknown asset pair"]}',
      '{"last":"3021.45","timestamp":"1"}',
      '[{"timestampms":1,"price":"3021.45"}]',
      '<html><body>Please log in</body></html>',
    ].map(bytesOf),
  open: () => (input) => {
    const body = textOf(input)
    return Object.values(EXCHANGES)
      .map((exchange) => read(body, exchange))
      .join(', ')
  },
}

function read(body: string, exchange: Exchange): string {
  const message = findErrorMessage(body)
  if (message !== undefined) isOneLine(message)
  try {
    const { observations, failures: faults } = parseExchangeResponse(body, { ...ASKED, exchange })
    rule(observations.length + faults.length === ASKED.pairs.length, 'every pair has a price or a fault')
    for (const { price } of observations) rule(parsePrice(formatPrice(price)) === price, 'every price is valid')
    for (const { reason } of faults) isOneLine(reason)
    return `${observations.length} prices`
  } catch (error) {
    if (!(error instanceof SourceError)) throw error
    isOneLine(error.message)
    return error.code
  }
}

/** Untrusted text must neither forge log lines nor fill the log. */
function isOneLine(reason: string): void {
  // eslint-disable-next-line no-control-regex -- it detects control characters
  rule(!/[\u0000-\u001f]/.test(reason), 'a reason is one line')
  rule(reason.length <= LONGEST_REASON, 'a reason is short')
}
