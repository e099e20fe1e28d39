import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Phase } from '../../../../src/core/consensus/statement-state.ts'
import { NodeDirectory } from '../../../../src/p2p/notices/node-directory.ts'
import { type QuietStateComponents, getQuietState } from '../../../../src/p2p/sync/quiet-state.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import { type Round, getRoundAt } from '../../../../src/protocol/statement.ts'
import type { NodeReport } from '../../../../src/protocol/status.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { report } from '../../../helpers/p2p/signed-notices.ts'
import { LOCAL_SETTINGS as settings, signStatus } from '../../../helpers/p2p/test-notices.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'

const ROOT: Hex = `0x${'ab'.repeat(32)}`
const MAX_STATUS_AGE_MS = 20_000

/** Creates a node whose current round is complete, and whose peer has reported the same history. */
function createQuietNode() {
  const clock = new ManualClock()
  const round = getRoundAt(clock.now().wallMs, settings.intervalMs)
  const count = settings.signers.getSizeAt(round) * settings.at(round).pairs.length
  const statements = Array.from({ length: count }, (_, index) => ({
    id: `statement ${index}`,
    phase: 'committed' as Phase,
    statement: { round },
  }))
  const pool = { getPending: () => statements, get: (id: string) => statements.find((state) => state.id === id) }
  const table = { server: '0x01' as Hex }
  let directory = new NodeDirectory({ clock }, { open: false })

  function receiveStatus(changes: Partial<NodeReport> = {}, claimants = [alice]): void {
    directory = new NodeDirectory({ clock }, { open: false })
    const status = { peerId: 'peer', report: report({ historyRoot: ROOT, outbox: 0, ...changes }) }
    for (const signer of claimants) directory.add(signStatus(signer, status), { listed: true })
  }

  function getState(peerId = 'peer'): string | undefined {
    const components = {
      clock,
      settings,
      directory,
      table,
      historyRoot: () => ROOT,
      maxStatusAgeMs: MAX_STATUS_AGE_MS,
    }
    return getQuietState({ ...components, pool: pool as unknown as QuietStateComponents['pool'] }, peerId)
  }

  receiveStatus()
  assert.notEqual(getState(), undefined)
  return { clock, round, statements, table, receiveStatus, getState }
}

describe('getQuietState', () => {
  it('stays the same until the peer receives something or the database server changes', () => {
    const { table, receiveStatus, getState } = createQuietNode()
    const states = [getState()]
    receiveStatus({ uptimeMs: 123_456 })
    states.push(getState())
    receiveStatus({ received: [{ signer: bob.address, statements: 99, signatures: 99 }] })
    states.push(getState())
    table.server = '0x02'
    states.push(getState())
    assert.equal(states[0], states[1])
    assert.equal(new Set(states).size, 3)
  })

  it('is undefined while a statement of the current round is missing or not committed', () => {
    const { statements, getState } = createQuietNode()
    const last = statements.pop() ?? assert.fail()
    assert.equal(getState(), undefined)
    statements.push({ ...last, phase: 'collecting' })
    assert.equal(getState(), undefined)
    statements.length = 0
    assert.equal(getState(), undefined)
  })

  it('is undefined while the previous round is incomplete', () => {
    const { round, statements, getState } = createQuietNode()
    statements.push({ id: 'earlier', phase: 'committed', statement: { round: (round - 1) as Round } })
    assert.equal(getState(), undefined)
  })

  it("is undefined unless a recent and unambiguous status shows the peer's history to be the same", () => {
    const { clock, receiveStatus, getState } = createQuietNode()
    assert.equal(getState('unknown peer'), undefined)
    clock.compute(MAX_STATUS_AGE_MS + 1)
    assert.equal(getState(), undefined)
    receiveStatus({ historyRoot: `0x${'cd'.repeat(32)}` })
    assert.equal(getState(), undefined)
    receiveStatus({ outbox: 1 })
    assert.equal(getState(), undefined)
    receiveStatus({}, [alice, bob])
    assert.equal(getState(), undefined)
  })
})
