import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { keccak256, stringToBytes } from 'viem'
import { VARIABLE_NAMES } from '../../../src/config/variables.ts'
import {
  type NetworkSettings,
  OPEN_SIGNERS_HASH,
  toStatusSettings,
  describeSettingDifferences,
  hashSignerSet,
} from '../../../src/protocol/network.ts'
import { ANYONE, type SignerEntry, createSignerSet } from '../../../src/protocol/signer-set.ts'
import type { StatusSettings } from '../../../src/protocol/status.ts'
import { computeSettingsDigest } from '../../../src/protocol/typed-data.ts'
import * as fc from '../../helpers/fast-check.ts'
import { anyStatusSettings, createAgreedSettings } from '../../helpers/p2p/signed-notices.ts'
import { round, testSigners } from '../../helpers/protocol/statements.ts'

const entries: readonly SignerEntry[] = testSigners(4).map(({ address }, index) => ({
  address,
  fromRound: index === 1 ? round(5) : undefined,
  toRound: index === 2 ? round(7) : undefined,
}))
const texts = entries.map(({ address }, index) => address + (['', '@5-', '@-7'][index] ?? ''))

describe('signerSetHash', () => {
  it('hashes the configured entries in ascending order, separated by commas', () => {
    assert.notDeepEqual(texts, texts.toSorted(), 'the entries must not be sorted already')
    assert.equal(hashSignerSet(createSignerSet(entries)), keccak256(stringToBytes(texts.toSorted().join(','))))
  })

  it('does not depend on the configured order', () => {
    assert.equal(hashSignerSet(createSignerSet(entries.toReversed())), hashSignerSet(createSignerSet(entries)))
  })

  it('depends on the round range of an entry', () => {
    const always = entries.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
    assert.notEqual(hashSignerSet(createSignerSet(always)), hashSignerSet(createSignerSet(entries)))
  })

  it('is zero for an open network', () => {
    assert.equal(hashSignerSet(ANYONE), `0x${'0'.repeat(64)}`)
  })
})

describe('toStatusSettings', () => {
  const configured: NetworkSettings = {
    network: 'test-network',
    pairs: ['ETH-USD', 'BTC-USD', 'BTC-EUR'],
    source: 'coinbase',
    intervalMs: 600_000,
    quietPeriodMs: 20_500,
    minimumSigners: 2,
    maximumSigners: 5,
    maxDeviation: 15_000_000n,
    signers: createSignerSet(entries),
  }

  it('returns the configured settings with sorted pairs and the number and hash of the signers', () => {
    assert.deepEqual(toStatusSettings(configured), {
      network: 'test-network',
      pairs: ['BTC-EUR', 'BTC-USD', 'ETH-USD'],
      source: 'coinbase',
      intervalMs: 600_000,
      quietPeriodMs: 20_500,
      minimumSigners: 2,
      maximumSigners: 5,
      maxDeviation: 15_000_000n,
      signerCount: 4,
      signersHash: hashSignerSet(configured.signers),
    })
  })

  it('has a digest that does not depend on the configured order of pairs and signers', () => {
    const reordered = {
      ...configured,
      pairs: configured.pairs.toReversed(),
      signers: createSignerSet(entries.toReversed()),
    }
    assert.equal(
      computeSettingsDigest(toStatusSettings(reordered)),
      computeSettingsDigest(toStatusSettings(configured)),
    )
  })
})

const phrases: Readonly<Record<string, readonly [remote: Partial<StatusSettings>, phrase: string]>> = {
  network: [{ network: 'other' }, 'GP_NETWORK is other there, test-network here'],
  pairs: [{ pairs: ['ETH-USD'] }, 'GP_PAIRS is ETH-USD there, BTC-USD,ETH-USD here'],
  source: [{ source: 'kraken' }, 'GP_SOURCE is kraken there, coinbase here'],
  interval: [{ intervalMs: 60_000 }, 'GP_FETCHPRICEINTERVAL is 60 s there, 600 s here'],
  'quiet period': [{ quietPeriodMs: 20_000 }, 'GP_QUIETPERIOD is 20 s there, 30 s here'],
  'quiet period below a second': [{ quietPeriodMs: 250 }, 'GP_QUIETPERIOD is 0.25 s there, 30 s here'],
  minimum: [{ minimumSigners: 2 }, 'GP_MINIMUMSIGNERCOUNT is 2 there, 3 here'],
  maximum: [{ maximumSigners: 64 }, 'GP_MAXIMUMSIGNERCOUNT is 64 there, 16 here'],
  deviation: [{ maxDeviation: 1n }, 'GP_MAXDEVIATION is 0.0000001% there, 1% here'],
  'number of signers': [
    { signerCount: 5, signersHash: `0x${'11'.repeat(32)}` },
    'GP_SIGNERS lists 5 signers there, 4 here',
  ],
  'one signer': [{ signerCount: 1, signersHash: `0x${'11'.repeat(32)}` }, 'GP_SIGNERS lists 1 signer there, 4 here'],
  signers: [{ signersHash: `0x${'11'.repeat(32)}` }, 'GP_SIGNERS lists different signers there'],
  'open network': [
    { signerCount: 0, signersHash: OPEN_SIGNERS_HASH },
    'GP_SIGNERS allows anyone there, lists 4 signers here',
  ],
}

describe('differences', () => {
  for (const [name, [remote, phrase]] of Object.entries(phrases)) {
    it(`names the variable and both values: ${name}`, () => {
      assert.deepEqual(describeSettingDifferences(createAgreedSettings(), createAgreedSettings(remote)), [phrase])
      assert.ok(VARIABLE_NAMES.includes(phrase.split(' ')[0] ?? ''))
    })
  }

  it('reports that this network is open', () => {
    const open = createAgreedSettings({ signerCount: 0, signersHash: OPEN_SIGNERS_HASH })
    assert.match(
      describeSettingDifferences(open, createAgreedSettings()).join('\n'),
      /^GP_SIGNERS .* 4 signers there, .*anyone here$/,
    )
  })

  it('returns one phrase per constant', () => {
    const remote = createAgreedSettings({ source: 'kraken', minimumSigners: 4, maximumSigners: 5 })
    assert.equal(describeSettingDifferences(createAgreedSettings(), remote).length, 3)
  })

  it('returns an empty list if and only if the digests are equal', async () => {
    await fc.assert(
      fc.property(
        anyStatusSettings,
        anyStatusSettings,
        fc.subarray(Object.keys(createAgreedSettings())),
        (local, other, keys) => {
          const replaced = Object.entries(other).filter(([key]) => keys.includes(key))
          const remote: StatusSettings = { ...local, ...Object.fromEntries(replaced) }
          // The number of signers and their hash must be replaced together.
          const { signerCount, signersHash } = keys.includes('signersHash') ? other : local
          const consistent = { ...remote, signerCount, signersHash }
          assert.equal(
            describeSettingDifferences(local, consistent).length === 0,
            computeSettingsDigest(local) === computeSettingsDigest(consistent),
          )
        },
      ),
    )
  })

  it('reports large numbers that differ only in the last digit', () => {
    const [a, b] = [Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER - 1]
    assert.deepEqual(
      describeSettingDifferences(createAgreedSettings({ intervalMs: a }), createAgreedSettings({ intervalMs: b })),
      ['GP_FETCHPRICEINTERVAL is 9007199254740.99 s there, 9007199254740.991 s here'],
    )
  })
})
