import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { Signer } from '../../../../src/core/consensus/signer.ts'
import { SigningError, type TypedDataSigner, createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import type { PriceStatement } from '../../../../src/protocol/statement.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { INTERVAL_MS, bob, carol, digest, round, statement, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { NO_SIGNER_GUARDS } from '../../../helpers/no-guards.ts'

const FIRST = statement()
const LATE = statement({ proposer: carol.address })
const { network, round: ROUND } = FIRST
const NEXT = statement({ round: round(ROUND + 1) })
const LOCAL_KEY = createLocalSigner(testCurve, bob)

/** Starts a signer with a real disk. */
async function start(t: TestContext, { directory = '', isNew = true, key = LOCAL_KEY } = {}) {
  directory ||= await temporaryDirectory(t)
  const [clock, logger] = [new ManualClock(), new RecordingLogger()]
  const disk = new NodeDisk({ clock, logger }, { directory })
  defer(t, () => disk.close())
  const signingHistory = disk.openSigningHistory(bob.address, { isNew })
  const signer = new Signer({ clock, logger, signingHistory }, { ...NO_SIGNER_GUARDS, key, intervalMs: INTERVAL_MS })

  /** Returns `signed`, or the code of the objection. */
  async function sign(proposal: PriceStatement) {
    const request = signer.sign({ id: digest(proposal), statement: proposal, knownSignatures: new Map() })
    await clock.advance(0)
    const result = await request
    return 'objection' in result ? result.objection.code : 'signed'
  }
  return { directory, disk, logger, signer, sign }
}

describe('a signer that closes a round', () => {
  it('lists what it has signed in that round, and signs nothing else in it, also after a restart', async (t) => {
    const { directory, disk, signer, sign } = await start(t)
    await sign(FIRST)
    await sign(NEXT)
    assert.deepEqual(signer.closeRound(network, ROUND), [digest(FIRST)])
    assert.equal(await sign(LATE), 'old-round')
    disk.close()

    const restarted = await start(t, { directory, isNew: false })
    assert.equal(await restarted.sign(LATE), 'old-round')
    assert.equal(await restarted.sign(FIRST), 'signed')
    assert.deepEqual(restarted.signer.closeRound(network, ROUND), [digest(FIRST)])
  })

  it('leaves other rounds and networks open', async (t) => {
    const { signer, sign } = await start(t)
    assert.deepEqual(signer.closeRound(network, ROUND), [])
    for (const other of [NEXT, statement({ round: round(ROUND - 1) }), statement({ network: 'other' })]) {
      assert.equal(await sign(other), 'signed')
    }
  })

  it('lists a signature that is in flight', async (t) => {
    const { signer, sign } = await start(t)
    const results = Promise.all([sign(FIRST), sign(NEXT)])
    assert.deepEqual(signer.closeRound(network, ROUND), [digest(FIRST)])
    assert.deepEqual(await results, ['signed', 'signed'])
  })

  it('lists a statement that a remote key may have signed', async (t) => {
    const key: TypedDataSigner = {
      ...LOCAL_KEY,
      isRemote: true,
      sign: () => Promise.reject(new SigningError('unreachable', 'no response')),
    }
    const { signer, sign } = await start(t, { key })
    assert.equal(await sign(FIRST), 'no-signature')
    assert.deepEqual(signer.closeRound(network, ROUND), [digest(FIRST)])
  })

  it('still co-signs in open rounds after it has pruned its proposals for future ones', async (t) => {
    const { signer, sign } = await start(t)
    signer.closeRound(network, ROUND)
    await sign(statement({ proposer: bob.address, round: round(ROUND + 500) }))
    signer.forgetBefore(network, round(ROUND + 501))
    assert.deepEqual([await sign(LATE), await sign(NEXT)], ['old-round', 'signed'])
  })

  it('signs in open rounds again after its clock was briefly far ahead', async (t) => {
    const { signer, sign } = await start(t)
    await sign(FIRST)
    const futureRound = round(ROUND + 50_000)
    assert.deepEqual(signer.closeRound(network, futureRound), [])
    signer.forgetBefore(network, round(futureRound + 1))
    assert.deepEqual([await sign(NEXT), await sign(statement({ round: futureRound }))], ['signed', 'old-round'])
  })

  it('keeps its promise after pruning, as when its clock was far ahead', async (t) => {
    const { signer, sign } = await start(t)
    await sign(FIRST)
    await sign(statement({ proposer: bob.address, round: NEXT.round }))
    for (const closed of [ROUND, NEXT.round]) signer.closeRound(network, closed)
    signer.forgetBefore(network, round(ROUND + 50))
    assert.deepEqual([await sign(LATE), await sign(NEXT)], ['old-round', 'old-round'])
  })
})

describe('a signer refuses to close a round', () => {
  it('that it has pruned, but closes one in which it has signed nothing', async (t) => {
    const { logger, signer, sign } = await start(t)
    await sign(FIRST)
    signer.forgetBefore(network, round(ROUND + 2))
    assert.equal(signer.closeRound(network, ROUND), undefined)
    assert.deepEqual(signer.closeRound(network, NEXT.round), [])
    assert.deepEqual(logger.at('error'), [])
  })

  it('of which its history is incomplete', async (t) => {
    const { signer } = await start(t, { isNew: false })
    assert.equal(signer.closeRound(network, NEXT.round), undefined)
    signer.recordFirstSync()
    assert.equal(signer.closeRound(network, ROUND), undefined)
    assert.deepEqual(signer.closeRound(network, NEXT.round), [])
  })

  it('if its key was or is used elsewhere', async (t) => {
    const { signer } = await start(t)
    signer.checkSeenSignature({ id: digest(FIRST), statement: FIRST })
    assert.equal(signer.closeRound(network, ROUND), undefined)
    signer.stopSigning()
    assert.equal(signer.closeRound(network, round(ROUND + 5)), undefined)
  })

  it("if it can't store the promise", async (t) => {
    const { disk, logger, signer } = await start(t)
    disk.close()
    assert.equal(signer.closeRound(network, ROUND), undefined)
    assert.equal(logger.at('error').length, 1)
  })
})
