import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { it } from 'node:test'
import { latestPrice, watchPrices } from '../../../src/client/index.ts'
import { simulateNodes } from '../../helpers/client/simulated-nodes.ts'
import { OBSERVED_AT, alice, attest, statement } from '../../helpers/protocol/statements.ts'

it('many calls to many nodes leave no listener on their signal', async (t) => {
  const hosts = Array.from({ length: 11 }, (_, index) => `node${index}`)
  const node = { rows: [attest(statement(), alice)] }
  const settle = simulateNodes(t, Object.fromEntries(hosts.map((host) => [host, node])), OBSERVED_AT)

  const end = new AbortController()
  const nodes = hosts.map((host) => `http://${host}`)
  const options = { nodes, signers: [alice.address], minimum: 1, network: 'test-network', signal: end.signal }
  const watchers = hosts.map((host) => watchPrices('ETH-USD', { ...options, nodes: [`http://${host}`] }))
  watchers.push(watchPrices('ETH-USD', options))
  const calls = nodes.map((url) => latestPrice('ETH-USD', { ...options, nodes: [url] }))
  await settle(Promise.all([...calls, ...watchers.map((watcher) => watcher.next())]))

  const lastResults = Promise.all(watchers.map((watcher) => watcher.next()))
  end.abort()
  assert.ok((await settle(lastResults)).every(({ done }) => done))
  assert.deepEqual(getEventListeners(end.signal, 'abort'), [])
})

it('accepts null as the signal, as fetch does', async (t) => {
  const row = attest(statement(), alice)
  const settle = simulateNodes(t, { node: { rows: [row] } }, OBSERVED_AT)
  const signal = null as never
  const options = { nodes: ['http://node'], signers: [alice.address], minimum: 1, network: 'test-network', signal }
  assert.equal((await settle(latestPrice('ETH-USD', options))).id, row.id)

  const watcher = watchPrices('ETH-USD', options)
  assert.equal((await settle(watcher.next())).value?.id, row.id)
  await settle(watcher.return())
})
