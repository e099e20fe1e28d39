import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { type SettingsFlags, changeSettings } from '../../../src/cli/commands/manage/propose-change.ts'
import { requireConfig } from '../../../src/config/config.ts'
import { ConfigError } from '../../../src/config/problem.ts'
import { formatConfig } from '../../../src/cli/commands/maintain/config.ts'
import type { Environment } from '../../../src/config/variables.ts'
import type { Membership } from '../../../src/agreements/members/membership.ts'
import { getChangeWarnings } from '../../../src/agreements/members/network-descriptions.ts'
import type { NetworkChange } from '../../../src/protocol/members/network-version.ts'
import { alice } from '../../helpers/protocol/statements.ts'

const GP_RPC = 'https://secret-host.example/v3/secret-key'
const UNISWAP = { GP_SOURCE: 'uniswap-v3', GP_PAIRS: 'ETH-USDC', GP_RPC }

describe('the variables for uniswap-v3', () => {
  const CONTRADICTIONS: readonly (readonly [Environment, RegExp])[] = [
    [{ GP_RPC: '' }, /^GP_RPC is unset: expected the URL of an Ethereum RPC endpoint/],
    [{ GP_PAIRS: '' }, /^GP_PAIRS="ETH-USD": expected only the pair ETH-USDC/],
    [{ GP_PAIRS: 'ETH-USDC,BTC-USDC' }, /only the pair ETH-USDC/],
    [{ GP_SOURCE: 'kraken,uniswap-v3' }, /either uniswap-v3 alone or only exchanges/],
    [{ GP_SOURCE: 'uniswapv3' }, /did you mean uniswap-v3/],
    [{ GP_FETCHPRICEINTERVAL: '59' }, /^GP_FETCHPRICEINTERVAL="59": expected rounds of at least 60 s/],
    ...['htps://', 'wss://', ''].map(
      (scheme) => [{ GP_RPC: GP_RPC.replace('https://', scheme) }, /^GP_RPC=.*http/] as const,
    ),
  ]
  for (const [env, advice] of CONTRADICTIONS) {
    it(`explain how to fix ${JSON.stringify(env)}`, () => {
      assert.throws(
        () => requireConfig({ ...UNISWAP, ...env }),
        (error) => error instanceof ConfigError && advice.test(error.message) && !inspect(error).includes('secret-'),
      )
    })
  }

  it('keep the default deviation, and reveal no part of GP_RPC', () => {
    const config = requireConfig(UNISWAP)
    assert.equal(config.rpc?.reveal(), GP_RPC)
    assert.equal(config.settings.maxDeviation, requireConfig({}).settings.maxDeviation)
    assert.doesNotMatch(inspect(config, { depth: 9 }) + formatConfig(UNISWAP).join('\n'), /secret-/)
  })

  it('do not require GP_RPC on a bootstrap node, or with GP_PRICEURL as in earlier releases', () => {
    for (const env of [{ GP_BOOTSTRAP: 'true' }, { GP_PRICEURL: 'http://127.0.0.1:1', GP_FETCHPRICEINTERVAL: '5' }]) {
      assert.equal(requireConfig({ GP_SOURCE: 'uniswap-v3', ...env }).settings.source, 'uniswap-v3')
    }
  })
})

function change(current: NetworkChange, flags: SettingsFlags, interval = 600_000): NetworkChange {
  return changeSettings({ network: 'ours', state: 'agreed', current, interval } as Membership, flags).change
}

describe('network change', () => {
  const members = [{ signer: alice.address, name: '' }]
  const exchange = { pairs: ['ETH-USD'], source: 'kraken', quietPeriod: 30_000, minimum: 1, deviation: 1e7, members }
  const PAIRS = { addPair: ['ETH-USDC'], removePair: ['ETH-USD'] }

  it('defaults to a deviation of 0 for uniswap-v3, and back to 1% for an exchange, unless one is specified', () => {
    const chain = change(exchange, { source: 'uniswap-v3', ...PAIRS })
    assert.equal(chain.deviation, 0)
    assert.match(getChangeWarnings(chain, exchange).join(), /update its node and set GP_RPC first/)
    assert.equal(change(chain, { source: 'kraken' }).deviation, 1e7)
    const named = change(exchange, { source: 'uniswap-v3', maxDeviation: '0.5', ...PAIRS })
    assert.equal(change(named, { quietPeriod: '5' }).deviation, 5e6)
    assert.match(getChangeWarnings(named).join(), /With a deviation of 0, no signer can shift the price/)
  })

  it('rejects other pairs and short rounds', () => {
    const source = 'uniswap-v3'
    const name = 'ConfigError'
    assert.throws(() => change(exchange, { source }), { name, message: /--add-pair ETH-USDC --remove-pair ETH-USD$/ })
    assert.throws(() => change(exchange, { source, ...PAIRS }, 30_000), { name, message: /at least 60 s/ })
    assert.throws(() => change(change(exchange, { source, ...PAIRS }), { addPair: ['BTC-USD'] }), { name })
  })
})
