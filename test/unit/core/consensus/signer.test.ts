import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Signer } from '../../../../src/core/consensus/signer.ts'
import { SigningError, type TypedDataSigner, createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { type Secp256k1, recoverSigner } from '../../../../src/protocol/signature.ts'
import type { Attestation, PriceStatement, Signature, SignatureSet } from '../../../../src/protocol/statement.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { SigningHistoryInMemory } from '../../../helpers/core/signing-history-in-memory.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  digest,
  price,
  round,
  statement,
} from '../../../helpers/protocol/statements.ts'
import { NO_SIGNER_GUARDS } from '../../../helpers/no-guards.ts'

interface Options {
  readonly curve?: Secp256k1
  readonly key?: TypedDataSigner
  readonly clock?: ManualClock
  readonly completeFromMs?: number
  readonly intervalMs?: number
}

function createSigner({
  curve = nobleSecp256k1,
  key = createLocalSigner(curve, bob),
  clock = new ManualClock(),
  completeFromMs = 0,
  intervalMs = INTERVAL_MS,
}: Options = {}) {
  const history = new SigningHistoryInMemory()
  history.completeFromMs = completeFromMs
  const logger = new RecordingLogger()
  const signer = new Signer({ signingHistory: history, clock, logger }, { ...NO_SIGNER_GUARDS, key, intervalMs })
  const sign = (one: PriceStatement, knownSignatures: SignatureSet = new Map()) =>
    signer.sign({ id: digest(one), statement: one, knownSignatures })
  return { clock, history, logger, signer, sign }
}

const proposed = statement()
const id = digest(proposed)
const conflicting = statement({ price: price('3021.46') })

describe('Signer', () => {
  it("signs the statement's digest with the node's key", async () => {
    const { clock, sign } = createSigner()
    const result = sign(proposed)
    await clock.advance(0)
    const signed = await result
    assert.ok('signature' in signed)
    assert.deepEqual(recoverSigner(nobleSecp256k1, { id, signature: signed.signature }), { signer: bob.address })
  })

  it('returns a signature only after it is written to disk with the statement and its known signatures', async () => {
    const { clock, history, sign } = createSigner()
    const { signatures } = attest(proposed, alice)
    let left = false
    const result = sign(proposed, signatures).then((signed) => {
      left = true
      return signed
    })
    await clock.settle()
    assert.equal(left, false)
    await clock.advance(0)
    assert.ok('signature' in (await result))
    assert.deepEqual(history.writes, [[attest(proposed, alice, bob)]])
  })

  it('refuses to sign and logs an error when writing to disk fails', async () => {
    const { clock, history, logger, sign } = createSigner()
    history.refuses = new Error('disk full')
    const results = [sign(proposed), sign(statement({ pair: 'BTC-USD' }))]
    await clock.advance(0)
    for (const result of await Promise.all(results)) {
      assert.ok('objection' in result)
      assert.equal(result.objection.code, 'disk')
    }
    assert.match(logger.at('error').join('\n'), /GP_DATADIR/)
  })

  it('refuses to sign while its history is unreadable, and does not take its own signature for a foreign one', async (t) => {
    const { clock, history, logger, signer, sign } = createSigner()
    const later = statement({ round: round(proposed.round + 2), observedAt: OBSERVED_AT + 2 * INTERVAL_MS })
    await clock.advance(2 * INTERVAL_MS)
    t.mock.method(history, 'findSignedInSlot', () => {
      throw new Error('REMEDY')
    })

    assert.equal(signer.hasSigned(later), false)
    const result = await sign(later)
    assert.equal('objection' in result && result.objection.code, 'disk')
    signer.checkSeenSignature(attest(later, bob))
    assert.equal(signer.getProblem(), undefined)
    assert.match(logger.at('error').join('\n'), /^.*REMEDY$/)
  })

  it('signs again after a disk failure, including another statement for the same slot, and logs each change', async () => {
    const { clock, history, logger, sign } = createSigner()
    const signsImmediately = async (one: PriceStatement): Promise<boolean> => {
      const result = sign(one)
      await clock.advance(0)
      return 'signature' in (await result)
    }
    history.refuses = new Error('disk full')
    assert.deepEqual([await signsImmediately(proposed), await signsImmediately(proposed)], [false, false])
    history.refuses = undefined
    const other = statement({ pair: 'BTC-USD' })
    assert.deepEqual([await signsImmediately(conflicting), await signsImmediately(other)], [true, true])
    assert.deepEqual(
      logger.lines.map(({ level }) => level),
      ['error', 'info'],
    )
  })

  it('releases the slot when signing fails and signs the rest of the batch', async () => {
    const failingCurve: Secp256k1 = {
      ...nobleSecp256k1,
      sign(hash, key) {
        if (Buffer.from(hash).toString('hex') === id.slice(2)) throw new RangeError('cannot be signed')
        return nobleSecp256k1.sign(hash, key)
      },
    }
    const { clock, sign } = createSigner({ curve: failingCurve })
    const other = sign(statement({ pair: 'BTC-USD' }))
    await assert.rejects(sign(proposed), /cannot be signed/)
    const result = sign(conflicting)
    await clock.advance(0)
    assert.ok('signature' in (await other))
    assert.ok('signature' in (await result))
  })
})

describe('Signer: concurrent requests', () => {
  it('are written to disk in one batch', async () => {
    const { clock, history, sign } = createSigner()
    const results = [sign(proposed), sign(statement({ pair: 'BTC-USD' })), sign(statement({ proposer: bob.address }))]
    await clock.advance(0)
    for (const result of await Promise.all(results)) assert.ok('signature' in result)
    assert.deepEqual(
      history.writes.map((write) => write.length),
      [3],
    )
    assert.equal(clock.pending, 0)
  })

  it('for different statements in one slot result in one signature and one refusal', async () => {
    const { clock, history, sign } = createSigner()
    const results = [sign(proposed), sign(conflicting)]
    await clock.advance(0)
    const [first, second] = await Promise.all(results)
    assert.ok(first && 'signature' in first)
    assert.ok(second && 'objection' in second)
    assert.equal(second.objection.code, 'slot-signed')
    assert.deepEqual(history.writes.flat(), [attest(proposed, bob)])
  })

  it('for the same statement return the same signature', async () => {
    const { clock, sign } = createSigner()
    const results = [sign(proposed), sign(proposed)]
    await clock.advance(0)
    const [first, second] = await Promise.all(results)
    assert.ok(first && 'signature' in first)
    assert.deepEqual(second, first)
  })

  it('are written in a separate batch if they arrive later', async () => {
    const { clock, history, sign } = createSigner()
    const first = sign(proposed)
    await clock.advance(0)
    await first
    const second = sign(statement({ pair: 'BTC-USD' }))
    await clock.advance(0)
    await second
    assert.equal(history.writes.length, 2)
  })
})

describe('Signer: slots', () => {
  it('refuses another statement for a signed slot but signs the same statement again', async () => {
    const { clock, signer, sign } = createSigner()
    const first = sign(proposed)
    await clock.advance(0)
    await first
    assert.equal(signer.findObjection(digest(conflicting), conflicting)?.code, 'slot-signed')
    const other = await sign(conflicting)
    assert.ok('objection' in other)
    assert.match(other.objection.message, new RegExp(id))
    const again = sign(proposed)
    await clock.advance(0)
    assert.deepEqual(await again, await first)
  })

  it('uses separate slots for each pair, round, proposer and network', async () => {
    const { clock, signer, sign } = createSigner()
    const first = sign(proposed)
    await clock.advance(0)
    await first
    for (const other of [
      statement({ pair: 'BTC-USD' }),
      statement({ observedAt: proposed.observedAt + INTERVAL_MS }),
      statement({ proposer: bob.address }),
      statement({ network: 'another' }),
    ]) {
      assert.equal(signer.findObjection(digest(other), other), undefined)
    }
  })
})

describe('Signer: old rounds', () => {
  it('refuses rounds at or below the low-water mark and signs the next round', () => {
    const { history, signer } = createSigner()
    history.mark = proposed.round
    assert.equal(signer.findObjection(id, proposed)?.code, 'old-round')
    history.mark = round(proposed.round - 1)
    assert.equal(signer.findObjection(id, proposed), undefined)
  })
})

describe('Signer: incomplete signing history', () => {
  it('refuses rounds that began before the signing history was complete and signs later ones', () => {
    const { history, signer } = createSigner()
    history.completeFromMs = proposed.round * INTERVAL_MS + 1
    assert.equal(signer.findObjection(id, proposed)?.code, 'no-memory')
    history.completeFromMs = proposed.round * INTERVAL_MS
    assert.equal(signer.findObjection(id, proposed), undefined)
  })

  it('points to the repair only if the history was created with a clock that was far ahead', () => {
    for (const [aheadMs, isFarAhead] of [
      [100 * INTERVAL_MS, true],
      [10_000, false],
    ] as const) {
      const { signer } = createSigner({ completeFromMs: OBSERVED_AT + aheadMs })
      assert.equal(signer.findObjection(id, proposed)?.message.includes('wrong-clock.md'), isFarAhead)
    }
  })

  it('still refuses rounds that had already begun after the clock is set forward', async () => {
    const clock = new ManualClock({ wallMs: 60_000 })
    const { signer } = createSigner({ clock, completeFromMs: 70_000 })
    signer.recordFirstSync()
    await clock.advance(30_000)
    const nowMs = OBSERVED_AT + 60_000
    clock.jumpWall(nowMs - clock.now().wallMs)
    const next = statement({ observedAt: OBSERVED_AT + INTERVAL_MS })
    assert.equal(signer.findObjection(id, proposed)?.code, 'no-memory')
    assert.equal(signer.findObjection(digest(next), next), undefined)
    // The history was started 30 s ago and is complete in 10 s.
    assert.equal(signer.completeFromMs, nowMs - 20_000)
    clock.jumpWall(-nowMs)
    assert.equal(signer.completeFromMs, 70_000)
  })

  it('signs once the clock is corrected, if it started out earlier than the beginning of the history', () => {
    const clock = new ManualClock({ wallMs: 60_000 })
    const { signer } = createSigner({ clock, completeFromMs: OBSERVED_AT - 30 * 86_400_000 })
    clock.jumpWall(OBSERVED_AT)
    assert.equal(signer.findObjection(id, proposed), undefined)
  })

  it('does not sign a statement from a round that began before the history was complete', async () => {
    const { history, sign } = createSigner()
    history.completeFromMs = proposed.round * INTERVAL_MS + 1
    const result = await sign(proposed)
    assert.ok('objection' in result)
    assert.deepEqual(history.writes, [])
  })
})

function createStatementInRound(index: number): Pick<Attestation, 'id' | 'statement'> {
  const one = statement({ observedAt: OBSERVED_AT + index * INTERVAL_MS })
  return { id: digest(one), statement: one }
}

describe('Signer: a signature from its key that is missing from its history', () => {
  it('is reported once, and nothing is signed until a full round passes without another such signature', () => {
    const { history, logger, signer } = createSigner()
    signer.checkSeenSignature(createStatementInRound(-2))
    history.mark = round(proposed.round - 1)
    signer.checkSeenSignature(createStatementInRound(-1))
    assert.deepEqual(logger.lines, [], 'nobody collects that round any more, or it was forgotten')
    history.mark = round(0)
    for (const index of [0, -1]) {
      signer.checkSeenSignature(createStatementInRound(index))
      assert.equal(logger.at('warn').length, 1)
    }
    const [next, later] = [createStatementInRound(1), createStatementInRound(2)]
    assert.equal(signer.findObjection(next.id, next.statement)?.code, 'no-memory')
    assert.equal(signer.findObjection(later.id, later.statement), undefined)
  })

  it('is attributed to clock skew, not to another process, if its round began within 10 s of startup', () => {
    for (const [aheadMs, isProved] of [
      [9_999, false],
      [10_000, true],
    ] as const) {
      const { signer } = createSigner({ clock: new ManualClock({ wallMs: OBSERVED_AT - aheadMs }) })
      signer.checkSeenSignature(createStatementInRound(0))
      assert.equal(signer.getProblem() !== undefined, isProved)
    }
  })
})

/** A remote key whose signatures differ each time. The test supplies its responses. */
function createRemoteKey() {
  const curve = createKeyedHashCurve()
  const requests: { readonly retryForMs: number | undefined; respond(signs: boolean): Promise<void> }[] = []
  const key: TypedDataSigner = {
    ...createLocalSigner(curve, bob),
    isRemote: true,
    sign: (data, { retryForMs } = {}) => {
      const { promise, resolve, reject } = Promise.withResolvers<Signature>()
      const method = requests.length === 0 ? 'sign' : 'signAgain'
      requests.push({
        retryForMs,
        async respond(signs) {
          if (signs) resolve(curve[method](fromHex(data.digest), bob.privateKey.reveal()))
          else reject(new SigningError('timeout', 'it is away'))
        },
      })
      return promise
    },
  }
  return { key, requests }
}

describe('Signer: a remote key', () => {
  it('is called only after the statement is on disk, and its signature is used only after that is on disk too', async () => {
    const { key, requests } = createRemoteKey()
    const { clock, history, sign } = createSigner({ key })
    const results = [sign(proposed, attest(proposed, alice).signatures), sign(proposed)]
    await clock.settle()
    assert.equal(requests.length, 0)
    await clock.advance(0)
    assert.deepEqual(history.writes, [[attest(proposed, alice)]])
    await requests[0]?.respond(true)
    await clock.advance(0)
    const [first, second] = await Promise.all(results)
    assert.ok(first && 'signature' in first)
    assert.deepEqual(second, first)
    assert.deepEqual(history.writes[1]?.[0]?.signatures.get(bob.address), first.signature)
    assert.deepEqual(await sign(proposed), first, 'it is not asked for another signature')
    assert.equal(requests.length, 1)
  })

  it('is not called while the disk is failing', async () => {
    const { key, requests } = createRemoteKey()
    const { clock, history, sign } = createSigner({ key })
    history.refuses = new Error('disk full')
    const result = sign(proposed)
    await clock.advance(0)
    const refused = await result
    assert.ok('objection' in refused && refused.objection.code === 'disk')
    assert.equal(requests.length, 0)
  })

  it('may have signed even if it does not respond, so only the same statement is signed later', async () => {
    const { key, requests } = createRemoteKey()
    const { clock, sign } = createSigner({ key })
    const result = sign(proposed)
    await clock.advance(0)
    await requests[0]?.respond(false)
    assert.deepEqual(await result, { objection: { code: 'no-signature', message: 'it is away' } })
    const other = await sign(conflicting)
    assert.ok('objection' in other && other.objection.code === 'slot-signed')
    const again = sign(proposed)
    await clock.advance(0)
    await requests[1]?.respond(true)
    await clock.advance(0)
    assert.ok('signature' in (await again))
  })

  it('is retried for a proposal while others can co-sign it, and for other statements until their collect window ends', async () => {
    const { key, requests } = createRemoteKey()
    const { clock, sign } = createSigner({ key })
    await clock.advance(1_000)
    void sign(proposed)
    void sign(statement({ proposer: bob.address }))
    await clock.advance(0)
    assert.deepEqual(
      requests.map(({ retryForMs }) => retryForMs),
      [2 * INTERVAL_MS - 1_000, 59_000],
    )
    const short = createSigner({ key, intervalMs: 10_000 })
    void short.sign(statement({ proposer: bob.address, round: round(OBSERVED_AT / 10_000) }))
    await short.clock.advance(0)
    assert.equal(requests[2]?.retryForMs, 20_000)
  })
})
