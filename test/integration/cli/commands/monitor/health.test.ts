import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { responders } from '../../../../helpers/core/sources/coinbase-mock.ts'
import { HEALTHY, startNetwork } from '../../../../helpers/cli/health-network.ts'

describe('the health of real nodes', { timeout: 480_000 }, () => {
  it('fails on every node when one of three signers has a wrong price, while all of them stay ready', async (t) => {
    const { network, first, last, nodes, lastSource, cli, waitForHealthz } = await startNetwork(t, 3)
    await waitForHealthz(first, HEALTHY)
    lastSource.always(responders.ok('1.00'))

    const cause = `too few signatures; observed another price: ${network.getSigner(last.name)}`
    for (const node of nodes) {
      assert.equal((await waitForHealthz(node, new RegExp(`^ETH-USD is overdue: .*${cause}`))).status, 503)
      assert.deepEqual(node.readiness(), [])
    }
    const health = await cli(first, 'health', '--json')
    const report = JSON.parse(health.stdout) as { ready: boolean; healthy: boolean; reasons: string[] }
    assert.deepEqual([health.exitCode, report.ready, report.healthy], [1, true, false])
    assert.match(report.reasons.join(), /^ETH-USD is overdue: the newest price in the table is from /)
    const readiness = await cli(first, 'health', '--ready')
    assert.deepEqual([readiness.exitCode, readiness.stdout], [0, 'ready\n'])
    assert.match((await cli(first, 'status')).stdout, /● Unhealthy: 3 of 3 signers online\.\n {2}- ETH-USD is overdue/)
    const metrics = await first.metrics.text()
    for (const line of ['gp_ready 1', 'gp_healthy 0', 'gp_price_overdue{pair="ETH-USD"} 1']) {
      assert.ok(metrics.includes(`\n${line}\n`), line)
    }

    lastSource.always(responders.ok())
    for (const node of nodes) await waitForHealthz(node, HEALTHY)
  })
})
