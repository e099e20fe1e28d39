import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseSourceFile } from '../../../src/config/source-file-parser.ts'
import { isErr } from '../../../src/lib/result.ts'

const ENV = { KEY: 'a&secret', GP_PRIVATEKEY: 'secret', BROKEN: 'two\nlines' }
const LINES = [
  'sources:',
  '  vendor:',
  '    url: https://example.com/{BASE}?key=${KEY}',
  '    pricePath: 0.10',
  '    symbols: { ETH: 1027 }',
  'pairs:',
  '  ETH-USD:',
  '    - kraken',
  '    - { source: vendor, multiplyBy: USDT-USD }',
  '  USDT-USD: [coinbase]',
]

describe('the parser of GP_SOURCEFILE', () => {
  it('keeps values as they were typed, and encodes a secret in the URL', () => {
    const file = parseSourceFile(LINES.join('\r\n'), ENV)
    assert.ok(!isErr(file))
    const { url, pricePath, symbols } = file.exchanges.get('vendor') ?? assert.fail()
    assert.deepEqual(
      [url, pricePath, symbols?.get('ETH')],
      ['https://example.com/{BASE}?key=a%26secret', '0.10', '1027'],
    )
    assert.equal(file.exchanges.get('kraken')?.symbols?.get('BTC'), 'XBT')
  })

  it('removes the quotes that docker run --env-file leaves around a key', () => {
    for (const KEY of ["'abc123456789'", '"abc123456789"', ' "abc123456789" # vendor']) {
      const file = parseSourceFile(LINES.with(4, "    headers: { key: 'Bearer ${KEY}' }").join('\n'), { KEY })
      assert.ok(!isErr(file))
      const { url, headers } = file.exchanges.get('vendor') ?? assert.fail()
      assert.deepEqual([url, headers], ['https://example.com/{BASE}?key=abc123456789', { key: 'Bearer abc123456789' }])
    }
  })

  for (const merged of ['*vendor', '[*vendor]']) {
    it(`copies the fields of another source with <<: ${merged}`, () => {
      const copy = ['  copy:', `    <<: ${merged}`, '    pricePath: last']
      const lines = LINES.with(1, '  vendor: &vendor')
        .with(7, '    - copy')
        .toSpliced(5, 0, ...copy)
      const file = parseSourceFile(lines.join('\n'), ENV)
      assert.ok(!isErr(file))
      const { url, pricePath } = file.exchanges.get('copy') ?? assert.fail()
      assert.deepEqual([url, pricePath], [file.exchanges.get('vendor')?.url, 'last'])
    })
  }

  it('needs no key for a source that no pair uses', () => {
    assert.ok(!isErr(parseSourceFile(LINES.with(8, '').join('\n'), {})))
  })

  const mistakes: [line: number, text: string, reportedLine?: number][] = [
    [3, '    url: example.com/?key=secret'],
    [3, '    url: https://example.com/{Base}'],
    [3, '    url: https://${KEY}.example.com/'],
    [3, '    url: https://example.com/?key=${UNSET}'],
    [3, '    url: https://example.com/?key=${GP_PRIVATEKEY}'],
    [4, '', 2],
    [4, '    pricePath: {base}.usd'],
    [4, '    pricePath: $.data[0]'],
    [4, '    pricePath: *.price'],
    [4, '\tpricePath: price'],
    [5, '    timepath: time'],
    [5, '    symbols: { eth: ethereum }'],
    [5, "    headers: { key: '${BROKEN}' }"],
    [5, '    headers: { key: $KEY }'],
    [5, "    headers: { key: '${KEY:-demo}' }"],
    [5, "    headers: { key: '${KEY' }"],
    [3, '    url: https://example.com/?key=${KEY:-demo}'],
    [5, '    <<: vendor'],
    [5, '    <<: [vendor]'],
    [5, '    <<: *vendor'],
    [5, '    headers: &loop { <<: *loop }'],
    [5, '    headers: [key=secret]'],
    [5, '    rateLimit: { requestsPerMinute: 0 }'],
    [5, '    exponent: 1e-8'],
    [5, '    exponent: 100000000'],
    [5, '    invert: maybe'],
    [5, '    maxAge: soon'],
    [5, '    maxAge: 0'],
    [5, '    symbols: { ETH: a&b }'],
    [7, '  eth/usd:'],
    [8, '    - krakn'],
    [8, '    - { source: kraken, symbols: { BTC: XBT } }'],
    [9, '    - kraken'],
    [9, '    - { source: vendor, multiplyBy: USDT-EUR }'],
    [9, '    - { source: vendor, multiplyBy: USDC-USD }'],
    [9, '    - { source: vendor, multiplyBy: ETH-USD }'],
    [10, '  USDT-USD: coinbase, kraken'],
    [10, '  USDT-USD: []'],
    [10, '  ETH-USD: [coinbase]'],
  ]
  for (const [line, text, reportedLine = line] of mistakes) {
    it(`reports line ${reportedLine} for ${JSON.stringify(text.trim())}, without any secret`, () => {
      const result = parseSourceFile(LINES.with(line - 1, text).join('\n'), ENV)
      assert.ok(isErr(result))
      assert.deepEqual(
        result.error.map((problem) => problem.line),
        [reportedLine],
      )
      assert.doesNotMatch(JSON.stringify(result), /secret/)
    })
  }
})
