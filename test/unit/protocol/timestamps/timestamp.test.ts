import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { encodeUtf8 } from '../../../../src/lib/text.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { verifyTimestampResponse, encodeTimestampRequest } from '../../../../src/protocol/timestamps/timestamp.ts'
import {
  type TimeStampAuthority,
  WITHOUT_OPENSSL,
  createAuthority,
} from '../../../helpers/protocol/timestamp-authority.ts'

const { subtle } = globalThis.crypto
const DATA = encodeUtf8('the record of a day')
const NONCE = '0x0123456789abcdef'

describe('a timestamp', { skip: WITHOUT_OPENSSL }, () => {
  for (const curve of [undefined, 'P-256', 'P-384', 'P-521']) {
    it(`is accepted if an authority signed it with ${curve ?? 'RSA'}`, async (t) => {
      const authority = await createAuthority(t, { ...(curve && { curve }) })
      const beforeMs = Date.now() - 1_000
      const options = { subtle, roots: [authority.root], nonce: NONCE } as const
      const { timeMs, authority: name } = await verifyTimestampResponse(stamp(authority), DATA, options)
      assert.equal(name, 'Local Trust GmbH')
      assert.ok(timeMs >= beforeMs && timeMs <= Date.now())
    })
  }

  it('is rejected for other data, and for another request', async (t) => {
    const authority = await createAuthority(t, { curve: 'P-256' })
    const [response, options] = [stamp(authority), { subtle, roots: [authority.root] }]
    await assert.rejects(verifyTimestampResponse(response, encodeUtf8('another record'), options), /different data/)
    await assert.rejects(
      verifyTimestampResponse(response, DATA, { ...options, nonce: '0x0123456789abcdee' }),
      /another request/,
    )
  })

  it('is rejected if its authority is unknown, even if it has the name of a known one', async (t) => {
    const [authority, other] = [
      await createAuthority(t, { curve: 'P-256' }),
      await createAuthority(t, { curve: 'P-256' }),
    ]
    for (const roots of [[], [other.root]]) {
      await assert.rejects(
        verifyTimestampResponse(stamp(authority), DATA, { subtle, roots }),
        /is not a trusted authority/,
      )
    }
  })

  it('is rejected if its certificate had expired', async (t) => {
    const authority = await createAuthority(t, { curve: 'P-256', days: -1 })
    await assert.rejects(
      verifyTimestampResponse(stamp(authority), DATA, { subtle, roots: [authority.root] }),
      /expired/,
    )
  })

  it('is rejected if its authority may only certify websites', async (t) => {
    const authority = await createAuthority(t, { curve: 'P-256', isForWebsites: true })
    const options = { subtle, roots: [authority.root] }
    await assert.rejects(
      verifyTimestampResponse(stamp(authority), DATA, options),
      /may not certify timestamp authorities/,
    )
  })

  it('is rejected after any significant byte is changed', async (t) => {
    const authority = await createAuthority(t, { curve: 'P-256' })
    const [response, roots] = [stamp(authority), [authority.root]]
    const expected = await verifyTimestampResponse(response, DATA, { subtle, roots })
    let refused = 0
    for (let index = 0; index < response.length; index += 7) {
      const changed = response.slice()
      changed[index] = (changed[index] ?? 0) ^ 1
      const found = await verifyTimestampResponse(changed, DATA, { subtle, roots }).catch((error: unknown) => {
        assert.ok(error instanceof InvalidDataError, String(error))
        refused++
      })
      // The algorithm of a signature, or a certificate that is known anyway, can be another one.
      if (found !== undefined) assert.deepEqual(found, expected)
    }
    assert.ok(refused > response.length / 14)
  })
})

function stamp(authority: TimeStampAuthority): Uint8Array {
  return authority.stamp(encodeTimestampRequest(toHex(createHash('sha256').update(DATA).digest()), NONCE))
}
