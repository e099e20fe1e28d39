import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadConfig } from '../../../helpers/cli/config-files.ts'
import { isSimulationRequested, planProcesses, listUnusedVariables } from '../../../../src/cli/cluster/cluster-plan.ts'
import { toStatusSettings } from '../../../../src/protocol/network.ts'
import { testSigners } from '../../../helpers/protocol/statements.ts'

function planQuorum(nodes: number, env = {}) {
  const plan = { options: { nodes, dataDir: 'data' }, env, simulatedUrl: undefined, databaseUrl: '', signers: [] }
  return [...new Set(planProcesses({ ...plan, firstPort: 8000 }).map((node) => node.env['GP_MINIMUMSIGNERCOUNT']))]
}

describe('the processes of a cluster', () => {
  it('all have the same network settings, including the bootstrap node', () => {
    const processes = planProcesses({
      options: { nodes: 4, interval: 20, quietPeriod: 2, simulate: true, dataDir: 'data', portBase: undefined },
      env: { GP_SIGNERS: '', GP_MAXDEVIATION: '2' },
      simulatedUrl: 'http://127.0.0.1:1/',
      databaseUrl: 'postgres://localhost',
      signers: testSigners(4).map(({ address }) => address),
      firstPort: 8000,
    })
    const settings = processes.map(({ env }) => {
      const loaded = loadConfig(env)
      return 'config' in loaded ? loaded.config.settings : assert.fail(JSON.stringify(loaded.problems))
    })
    const [bootstrap, ...nodes] = settings.map(toStatusSettings)
    assert.equal(bootstrap?.signerCount, 4)
    for (const node of nodes) assert.deepEqual(node, bootstrap)
  })

  it('get a safe quorum from six signers on, unless the user has set one', () => {
    assert.deepEqual([planQuorum(5), planQuorum(6), planQuorum(7)], [[undefined], ['4'], ['5']])
    assert.deepEqual(planQuorum(6, { GP_MINIMUMSIGNERCOUNT: '5' }), ['5'])
  })

  it('have their own keys, directories and signers, regardless of the environment', () => {
    const env = { GP_DATADIR: '/mnt/data', GP_SIGNERS: ' ', GP_PAIRS: 'BTC-USD', GP_KEYFILE: 'key.json' }
    assert.deepEqual(listUnusedVariables(env), ['GP_DATADIR', 'GP_KEYFILE'])
  })

  it('use simulated prices if --simulate, the source or the network name calls for them', () => {
    assert.ok(isSimulationRequested({}, { simulate: true }))
    for (const env of [{ GP_SOURCE: 'simulated' }, { GP_NETWORK: 'x-simulated' }])
      assert.ok(isSimulationRequested(env, {}))
    for (const env of [{}, { GP_NETWORK: 'x' }, { GP_NETWORK: 'x-simulated', GP_SOURCE: 'kraken' }]) {
      assert.ok(!isSimulationRequested(env, {}))
    }
  })

  const plan = {
    options: { nodes: 1, dataDir: 'data' },
    env: {},
    simulatedUrl: undefined,
    databaseUrl: 'postgres://localhost',
    signers: [],
    firstPort: 8000,
  }
  for (const [title, options, env, expected] of [
    ['a fifth of a short round', { interval: 10 }, {}, '2'],
    ['a fifth of the configured round', {}, { GP_FETCHPRICEINTERVAL: '20' }, '4'],
    ['the normal 30 seconds with the default round', {}, {}, '30'],
    ['a fifth of a two-minute round', { interval: 120 }, {}, '24'],
    ['the configured one', { interval: 10 }, { GP_QUIETPERIOD: '7' }, '7'],
    ['the one in the command line', { quietPeriod: 3 }, { GP_QUIETPERIOD: '7' }, '3'],
  ] as const) {
    it(`have a quiet period that is ${title}`, () => {
      const [process] = planProcesses({ ...plan, options: { ...plan.options, ...options }, env })
      assert.equal(process.env['GP_QUIETPERIOD'], expected)
    })
  }
})
