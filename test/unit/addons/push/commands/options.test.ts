import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { Command } from 'commander'
import type { Payer } from '../../../../../src/addons/push/account.ts'
import { readDeployOptions, register as registerDeploy } from '../../../../../src/addons/push/commands/deploy.ts'
import { FEED_OPTIONS, type FeedOptionName } from '../../../../../src/addons/push/commands/feed-options.ts'
import { readFeedConfigs, register as registerPush } from '../../../../../src/addons/push/commands/push.ts'
import { encryptKeystore } from '../../../../../src/core/keys/keystore.ts'
import { SecretValue } from '../../../../../src/lib/secrets/secret-value.ts'
import { HOUR_MS } from '../../../../../src/lib/time.ts'
import { DEVIATION_SCALE } from '../../../../../src/protocol/network.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  round,
  testSigners,
} from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const PIN = `0x${'ab'.repeat(32)}`
const ETHER = 10n ** 18n

/** A value other than the default for every option. The type makes sure that a new option is added here. */
const VALUES: Readonly<Record<Exclude<FeedOptionName, 'key-file' | 'password-file'>, string>> = {
  feed: bob.address,
  rpc: 'http://a.invalid/,http://b.invalid/',
  'chain-id': '8453',
  node: 'http://c.invalid/,http://d.invalid/',
  pin: PIN,
  heartbeat: '2h',
  deviation: '2',
  delay: '3m',
  'max-fee': '0.5',
  'max-fee-per-day': '4',
  acknowledge: '77',
}

const PARSED_SHARED_VALUES = {
  rpc: ['http://a.invalid/', 'http://b.invalid/'],
  chainId: 8_453n,
  key: alice.address,
  nodes: ['http://c.invalid/', 'http://d.invalid/'],
  pin: PIN,
  heartbeatMs: 2 * HOUR_MS,
  maxFee: ETHER / 2n,
}
const PARSED_VALUES = {
  ...PARSED_SHARED_VALUES,
  feed: bob.address,
  deviation: DEVIATION_SCALE / 50n,
  delayMs: 180_000,
  maxFeePerDay: 4n * ETHER,
  acknowledgedRound: 77,
}

async function writeKeyFiles(t: TestContext, { privateKey, address }: TestSigner): Promise<Record<string, string>> {
  const directory = await temporaryDirectory(t)
  const files = { 'key-file': join(directory, 'key.json'), 'password-file': join(directory, 'password') }
  const password = new SecretValue(address)
  await writeFile(files['key-file'], await encryptKeystore(privateKey, { password, cost: 'light' }))
  await writeFile(files['password-file'], password.reveal())
  return files
}

/** Parses options as the command does, without running it. */
function parseFlags(register: (command: Command) => void, values: Readonly<Record<string, string>>): object {
  const command = new Command().exitOverride()
  register(command)
  const { unknown } = command.parseOptions(Object.entries(values).flatMap(([name, value]) => [`--${name}`, value]))
  assert.deepEqual(unknown, [])
  return command.opts()
}

function revealPayer(options: Payer): object {
  return { ...options, key: options.key.address, rpc: options.rpc.map((url) => url.reveal()) }
}

describe('the options of push', () => {
  it("all reach the feed's settings", async (t) => {
    const flags = parseFlags(registerPush, { ...VALUES, ...(await writeKeyFiles(t, alice)) })
    assert.deepEqual((await readFeedConfigs(undefined, flags, new RecordingLogger())).map(revealPayer), [PARSED_VALUES])
  })

  it('have the documented defaults', async (t) => {
    const { feed, rpc, node } = VALUES
    const flags = parseFlags(registerPush, { feed, rpc, node, ...(await writeKeyFiles(t, alice)) })
    const defaults = { heartbeatMs: HOUR_MS, deviation: DEVIATION_SCALE / 200n, delayMs: 0 }
    const unset = {
      chainId: undefined,
      pin: undefined,
      maxFee: undefined,
      maxFeePerDay: undefined,
      acknowledgedRound: undefined,
    }
    assert.deepEqual((await readFeedConfigs(undefined, flags, new RecordingLogger())).map(revealPayer), [
      { ...PARSED_VALUES, ...defaults, ...unset },
    ])
    assert.equal((flags as { readonly listen: string }).listen, '127.0.0.1:8091')
  })

  it('are the defaults for the feeds in --feeds, which can override each of them', async (t) => {
    const entry = {
      feed: carol.address,
      rpc: ['http://e.invalid/'],
      'chain-id': 10,
      node: ['http://f.invalid/'],
      pin: `0x${'cd'.repeat(32)}`,
      heartbeat: '3h',
      deviation: 1,
      delay: '1m',
      'max-fee': '1',
      'max-fee-per-day': '2',
      acknowledge: 5,
      ...(await writeKeyFiles(t, dave)),
    }
    assert.deepEqual(Object.keys(entry).toSorted(), Object.keys(FEED_OPTIONS).toSorted())
    const file = join(await temporaryDirectory(t), 'feeds.json')
    await writeFile(file, JSON.stringify([{}, entry]))

    const flags = parseFlags(registerPush, { ...VALUES, ...(await writeKeyFiles(t, alice)) })
    assert.deepEqual((await readFeedConfigs(file, flags, new RecordingLogger())).map(revealPayer), [
      PARSED_VALUES,
      {
        feed: carol.address,
        rpc: entry.rpc,
        chainId: 10n,
        key: dave.address,
        nodes: entry.node,
        pin: entry.pin,
        heartbeatMs: 3 * HOUR_MS,
        deviation: DEVIATION_SCALE / 100n,
        delayMs: 60_000,
        maxFee: ETHER,
        maxFeePerDay: 2n * ETHER,
        acknowledgedRound: 5,
      },
    ])
  })

  it('are rejected, instead of ignored, if they are invalid or misspelled', async (t) => {
    for (const name of Object.keys(VALUES)) {
      const flags = parseFlags(registerPush, { ...VALUES, [name]: 'nonsense' })
      await assert.rejects(readFeedConfigs(undefined, flags, new RecordingLogger()), new RegExp(`--${name}: expected`))
    }
    const file = join(await temporaryDirectory(t), 'feeds.json')
    await writeFile(file, JSON.stringify([{ 'max-fees': '1' }]))
    await assert.rejects(readFeedConfigs(file, {}, new RecordingLogger()), /max-fees: there is no such option/)
  })
})

describe('the options of deploy', () => {
  it('all reach the deployment', async (t) => {
    const { rpc, node, pin, heartbeat, 'chain-id': chainId, 'max-fee': maxFee } = VALUES
    const flags = parseFlags(registerDeploy, {
      rpc,
      node,
      pin,
      heartbeat,
      'chain-id': chainId,
      'max-fee': maxFee,
      signers: carol.address,
      pair: 'BTC-USD',
      source: 'kraken',
      owner: dave.address,
      'submission-window': '20m',
      ...(await writeKeyFiles(t, alice)),
    })
    const { signers, print: _, ...options } = await readDeployOptions({ ...flags, threshold: 1 }, new RecordingLogger())
    const terms = { pair: 'BTC-USD', source: 'kraken', owner: dave.address, submissionWindowMs: 1_200_000 }
    assert.deepEqual(revealPayer(options), { ...PARSED_SHARED_VALUES, ...terms, threshold: 1 })
    assert.deepEqual(signers?.getSignersAt(round(1)), [carol.address])

    const { owner: _owner, ...withoutOwner } = flags as Parameters<typeof readDeployOptions>[0]
    await assert.rejects(readDeployOptions(withoutOwner, new RecordingLogger()), /--owner/)

    const sixSigners = {
      ...flags,
      signers: testSigners(6)
        .map(({ address }) => address)
        .join(),
    }
    await assert.rejects(readDeployOptions(sixSigners, new RecordingLogger()), /--threshold/)
  })
})
