import { parseExchangeResponse } from '../../src/core/sources/http/exchange-response.ts'
import { SourceError } from '../../src/core/fetch/price-source.ts'
import { EXCHANGES, type Exchange } from '../../src/core/sources/exchanges.ts'
import { explain, selectExcerpt } from '../../src/core/sources/http/response-quotes.ts'
import { formatPrice, parsePrice } from '../../src/protocol/price.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

const REQUEST = {
  times: { cacheAgeMs: undefined, dateMs: undefined },
  serverName: 'the source',
  pairs: ['ETH-USD', 'ETH-EUR', 'ETH-__proto__', 'ETH-constructor'],
  observedAtMs: 1,
}
const MAX_MESSAGE_LENGTH = 600

/** HTTP responses from exchanges. Every input goes to the parser of every exchange. */
export const exchangeResponse: Target = {
  name: 'exchange-answer',
  description: 'responses from exchanges, including error messages',
  format: 'json',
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
    ].map(encodeUtf8),
  createDecoder: () => (input) => {
    const body = decodeUtf8(input)
    const outcomes = Object.values(EXCHANGES).map((exchange) => checkResponse(body, exchange))
    return outcomes.join(', ')
  },
}

function checkResponse(body: string, exchange: Exchange): string {
  assertSafeToLog(explain(exchange, (quote) => quote(selectExcerpt(body))).reason)

  try {
    const { observations, failures } = parseExchangeResponse(body, { ...REQUEST, exchange })
    assertRule(observations.length + failures.length === REQUEST.pairs.length, 'every pair has a price or a failure')
    for (const { price } of observations) assertRule(parsePrice(formatPrice(price)) === price, 'every price is valid')
    for (const { reason } of failures) assertSafeToLog(reason)
    return `${observations.length} prices`
  } catch (error) {
    if (!(error instanceof SourceError)) throw error
    assertSafeToLog(error.message)
    return error.code
  }
}

/** An exchange must not be able to forge log lines or to fill the log. */
function assertSafeToLog(message: string): void {
  // eslint-disable-next-line no-control-regex -- it detects control characters
  assertRule(!/[\u0000-\u001f]/.test(message), 'a message is one line')
  assertRule(message.length <= MAX_MESSAGE_LENGTH, 'a message is short')
}
