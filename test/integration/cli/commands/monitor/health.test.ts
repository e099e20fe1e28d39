import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ApiJson } from '../../../../../src/api/schemas/api-schemas.ts'
import { responders } from '../../../../helpers/core/sources/coinbase-mock.ts'
import { HEALTHY, startNetwork } from '../../../../helpers/cli/health-network.ts'
import { requestWithRetry } from '../../../../helpers/api/request-with-retry.ts'
import type { ObservedNode } from '../../../../helpers/cluster/running-node.ts'

const get = (node: ObservedNode, path: string) => requestWithRetry(node.httpUrl ?? assert.fail(), path)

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

  it('fails when the exchange delists one of several pairs, and reports only that pair', async (t) => {
    const { network, first, lastSource, cli, waitForHealthz } = await startNetwork(t, 3, {
      GP_PAIRS: 'ETH-USD,ETH-EUR',
    })
    for (const source of [network.coinbase, lastSource]) source.always(responders.without('EUR'))

    await waitForHealthz(first, /^ETH-EUR is overdue: .* no signer proposed a price; this node reports: .*EUR.*\n$/)
    const { exitCode, stdout } = await cli(first, 'health')
    assert.equal(exitCode, 1)
    assert.match(stdout, /^ETH-EUR is overdue: /m)
    const { health } = (await get(first, '/v1/network')).json() as ApiJson<'Network'>
    assert.deepEqual(
      [health.ready, health.problems.map(({ code, pairs }) => [code, pairs])],
      [true, [['overdue', ['ETH-EUR']]]],
    )
  })

  it('fails only on the node whose signatures do not count, while the other three warn about it', async (t) => {
    const { network, first, last, lastSource, cli, waitForHealthz } = await startNetwork(t, 4)
    const waitForSigningSigners = (count: number) =>
      network.until(
        async () => (await first.metrics.text()).includes(`\ngp_signing_signers{pair="ETH-USD"} ${count}\n`),
        `${count} signers are signing`,
      )
    await waitForSigningSigners(4)
    lastSource.always(responders.ok('1.00'))

    await waitForHealthz(last, /^This node is online but not signing ETH-USD: .* It refused: it observed 1 /)
    assert.equal((await cli(last, 'health')).exitCode, 1)
    assert.equal((await cli(last, 'health', '--ready')).exitCode, 0)

    await waitForSigningSigners(3)
    assert.match(await first.metrics.text(), /^gp_reachable_signers 4$/m)
    const warning = `Signer ${network.getSigner(last.name)} is online but not signing ETH-USD`
    const health = await cli(first, 'health')
    assert.deepEqual([health.exitCode, health.stdout, health.stderr.includes(warning)], [0, 'ready\n', true])
    assert.match((await cli(first, 'status')).stdout, /● Ready: 3 of 4 signers signing, 1 online but not signing;/)
    await network.until(() => first.line('warn', new RegExp(warning)) ?? false, 'the warning is logged')

    lastSource.always(responders.ok())
    await waitForHealthz(last, HEALTHY)
    await waitForSigningSigners(4)
  })
})
