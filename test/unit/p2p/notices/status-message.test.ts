import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RejectCode } from '../../../../src/core/gossip/validation-result.ts'
import { getTopicNames } from '../../../../src/core/gossip/topics.ts'
import { isErr } from '../../../../src/lib/result.ts'
import {
  MAX_STATUS_BYTES,
  StatusMessage,
  type WireConstants,
  type WireReport,
  type WireStatus,
  encodeStatusMessage,
  parseStatus,
} from '../../../../src/p2p/notices/status-message.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { DEVIATION_SCALE } from '../../../../src/protocol/network.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { loadReferenceType } from '../../../helpers/p2p/message-schemas.ts'
import {
  FIRST_REPORT,
  anyStatus,
  createAgreedSettings,
  createNoticeSigner,
  report,
  createStatus,
} from '../../../helpers/p2p/signed-notices.ts'
import { alice } from '../../../helpers/protocol/statements.ts'

const signer = createNoticeSigner(alice)
const signed = signer.signStatus(createStatus())
const valid = StatusMessage.decode(encodeStatusMessage(signed))

const TOO_LARGE = Number.MAX_SAFE_INTEGER + 1
/** The maximum message size given in docs/protocol.md. */
const LONGEST_BYTES = 6_274
const HASH = new Uint8Array(32).fill(7)

function parseChangedStatus(changes: Partial<WireStatus>) {
  return parseStatus({ ...valid, ...changes })
}

function withByte(bytes: Uint8Array, index: number, value: number): Uint8Array {
  return Uint8Array.from(bytes).fill(value, index, index + 1)
}

describe('parseStatus: valid statuses', () => {
  it('decodes the encoded status and its signature', async () => {
    await fc.assert(
      fc.property(anyStatus, (nodeStatus) => {
        const message = encodeStatusMessage({ ...signed, status: nodeStatus })
        const shaped = parseStatus(StatusMessage.decode(message))
        assert.deepEqual(shaped, { status: nodeStatus, signature: signed.signature })
      }),
    )
  })

  it('accepts a status of maximum size, which is within the message size limit', () => {
    const pairs = Array.from({ length: 64 }, (_, index) => `${'A'.repeat(14)}${index + 10}-${'U'.repeat(16)}`)
    const longest = createStatus({
      peerId: 'Q'.repeat(128),
      sequence: Number.MAX_SAFE_INTEGER,
      sentAt: Number.MAX_SAFE_INTEGER,
      agent: 'a'.repeat(64),
      report: report({
        uptimeMs: Number.MAX_SAFE_INTEGER,
        peers: Array.from({ length: 32 }, (_, index) => `${index + 10}${'Q'.repeat(62)}`),
        clockOffsetMs: -Number.MAX_SAFE_INTEGER,
        received: Array.from({ length: 32 }, (_, index) => ({
          signer: toHex(new Uint8Array(20).fill(0xe0 + index)) as Address,
          statements: Number.MAX_SAFE_INTEGER,
          signatures: Number.MAX_SAFE_INTEGER,
        })),
        outbox: Number.MAX_SAFE_INTEGER,
        lastCommittedAtMs: Number.MAX_SAFE_INTEGER,
      }),
      constants: createAgreedSettings({
        network: 'n'.repeat(64),
        pairs,
        source: 's'.repeat(64),
        intervalMs: Number.MAX_SAFE_INTEGER,
        quietPeriodMs: Number.MAX_SAFE_INTEGER,
        maxDeviation: DEVIATION_SCALE,
        signerCount: 65_535,
      }),
    })
    const message = encodeStatusMessage({ ...signed, status: longest })
    assert.equal(message.length, LONGEST_BYTES)
    assert.ok(message.length <= MAX_STATUS_BYTES)
    const shaped = parseStatus(StatusMessage.decode(message))
    assert.deepEqual(shaped, { status: longest, signature: signed.signature })
  })
})

const invalidCases: Readonly<Record<string, readonly [Partial<WireStatus>, RejectCode]>> = {
  'no peer id': [{ peerId: '' }, 'bad-peer-id'],
  'a peer id of 129 characters': [{ peerId: 'Q'.repeat(129) }, 'bad-peer-id'],
  'a peer id with a line break': [{ peerId: 'Qm\n' }, 'bad-peer-id'],
  'an instance of 15 bytes': [{ instance: toHex(new Uint8Array(15)) }, 'bad-instance'],
  'an instance of 17 bytes': [{ instance: toHex(new Uint8Array(17)) }, 'bad-instance'],
  'a sequence above 2^53 − 1': [{ sequence: TOO_LARGE }, 'bad-sequence'],
  'a time above 2^53 − 1': [{ sentAt: TOO_LARGE }, 'bad-time'],
  'no agent': [{ agent: '' }, 'bad-agent'],
  'an agent of 65 characters': [{ agent: 'a'.repeat(65) }, 'bad-agent'],
  'an agent with an escape': [{ agent: 'a\u001b[31m' }, 'bad-agent'],
  'an agent with a line break at its end': [{ agent: 'a\n' }, 'bad-agent'],
  'an agent with a letter beyond ASCII': [{ agent: 'é' }, 'bad-agent'],
  'a signature of 64 bytes': [{ signature: new Uint8Array(64) }, 'signature-length'],
  'a signature with v 29': [{ signature: withByte(valid.signature, 64, 29) }, 'signature-v'],
  'a signature with r 0': [{ signature: Uint8Array.from(valid.signature).fill(0, 0, 32) }, 'signature-range'],
  'a signature with s in the upper half': [{ signature: withByte(valid.signature, 32, 0x80) }, 'high-s'],
}

const invalidSettings: Readonly<Record<string, Partial<WireConstants>>> = {
  'no pair': { pairs: [] },
  'an invalid pair': { pairs: ['eth-usd'] },
  'pairs out of order': { pairs: ['ETH-USD', 'BTC-USD'] },
  'a pair twice': { pairs: ['ETH-USD', 'ETH-USD'] },
  'an invalid source name': { source: '-' },
  'an interval of 0': { intervalMs: 0 },
  'an interval above 2^53 − 1': { intervalMs: TOO_LARGE },
  'a quiet period of 0': { quietPeriodMs: 0 },
  'a quiet period above 2^53 − 1': { quietPeriodMs: TOO_LARGE },
  'a minimum of 0': { minimumSigners: 0 },
  'a minimum above the maximum': { minimumSigners: 17 },
  'a maximum of 65': { maximumSigners: 65 },
  'a deviation above 100 %': { maxDeviation: DEVIATION_SCALE + 1n },
  'a signer count above 65,535': { signerCount: 65_536 },
  'a signer set hash of 31 bytes': { signersHash: toHex(HASH.subarray(1)) },
  'a signer set hash of 33 bytes': { signersHash: toHex(new Uint8Array(33).fill(7)) },
  'signers without a hash': { signersHash: toHex(new Uint8Array(32)) },
  'a hash without signers': { signerCount: 0 },
}

/** Entries of two signers with received statements or signatures. */
const ONE: WireReport['received'][number] = {
  signer: toHex(new Uint8Array(20).fill(1)) as Address,
  statements: 1,
  signatures: 0,
}
const TWO: WireReport['received'][number] = {
  signer: toHex(new Uint8Array(20).fill(2)) as Address,
  statements: 0,
  signatures: 1,
}

const invalidReports: Readonly<Record<string, readonly [Partial<WireReport>, RejectCode]>> = {
  'an uptime above 2^53 − 1 ms': [{ uptimeMs: TOO_LARGE }, 'bad-uptime'],
  'a peer without a name': [{ peers: [''] }, 'bad-peers'],
  'a peer of 65 characters': [{ peers: ['Q'.repeat(65)] }, 'bad-peers'],
  'a peer with a line break': [{ peers: ['Qm\n'] }, 'bad-peers'],
  'peers out of order': [{ peers: ['Qn', 'Qm'] }, 'bad-peers'],
  'a peer twice': [{ peers: ['Qm', 'Qm'] }, 'bad-peers'],
  'a clock ahead by more than 2^53 − 1 ms': [{ clockOffsetMs: TOO_LARGE }, 'bad-clock-offset'],
  'a clock behind by more than 2^53 − 1 ms': [{ clockOffsetMs: -TOO_LARGE }, 'bad-clock-offset'],
  'a clock offset that is marked as unknown': [{ clockKnown: false, clockOffsetMs: 1 }, 'bad-clock-offset'],
  'a signer of 19 bytes': [
    { received: [{ ...ONE, signer: toHex(new Uint8Array(19).fill(1)) as Address }] },
    'bad-received',
  ],
  'a signer of 21 bytes': [
    { received: [{ ...ONE, signer: toHex(new Uint8Array(21).fill(1)) as Address }] },
    'bad-received',
  ],
  'more statements than 2^53 − 1': [{ received: [{ ...ONE, statements: TOO_LARGE }] }, 'bad-received'],
  'more signatures than 2^53 − 1': [{ received: [{ ...ONE, signatures: TOO_LARGE }] }, 'bad-received'],
  'a signer without statements and signatures': [{ received: [ONE, { ...TWO, signatures: 0 }] }, 'bad-received'],
  'signers out of order': [{ received: [TWO, ONE] }, 'bad-received'],
  'a signer twice': [{ received: [ONE, { ...TWO, signer: ONE.signer }] }, 'bad-received'],
  'more pending rows than 2^53 − 1': [{ outbox: TOO_LARGE }, 'bad-outbox'],
  'a row observed after 2^53 − 1 ms': [{ lastCommittedAtMs: TOO_LARGE }, 'bad-last-committed'],
  'a root of 31 bytes': [{ historyRoot: toHex(HASH.subarray(1)) }, 'bad-history-root'],
  'a root of 33 bytes': [{ historyRoot: toHex(new Uint8Array(33).fill(7)) }, 'bad-history-root'],
  'a root of zeros, which is reserved for a missing root': [
    { historyRoot: toHex(new Uint8Array(32)) },
    'bad-history-root',
  ],
}

describe('parseStatus: valid reports', () => {
  it('accepts a report without any known values', () => {
    const nothing: WireReport = {
      uptimeMs: 0,
      peers: [],
      clockKnown: false,
      clockOffsetMs: 0,
      received: [],
      outbox: 0,
      lastCommittedAtMs: 0,
      historyRoot: toHex(new Uint8Array()),
    }
    const shaped = parseChangedStatus({ report: nothing })
    assert.ok('status' in shaped)
    assert.deepEqual(shaped.status.report, FIRST_REPORT)
  })

  it('distinguishes a clock offset of 0 from an unknown one', () => {
    const shaped = parseChangedStatus({ report: { ...valid.report, clockKnown: true, clockOffsetMs: 0 } })
    assert.equal('status' in shaped && shaped.status.report.clockOffsetMs, 0)
  })
})

describe('parseStatus: invalid statuses', () => {
  for (const [name, [changes, code]] of Object.entries(invalidCases)) {
    it(`returns ${code} for ${name}`, () => {
      assert.deepEqual(parseChangedStatus(changes), { error: code })
    })
  }

  for (const [name, changes] of Object.entries(invalidSettings)) {
    it(`returns bad-constants for ${name}`, () => {
      assert.deepEqual(parseChangedStatus({ constants: { ...valid.constants, ...changes } }), {
        error: 'bad-constants',
      })
    })
  }

  for (const [name, [changes, code]] of Object.entries(invalidReports)) {
    it(`returns ${code} for ${name}`, () => {
      assert.deepEqual(parseChangedStatus({ report: { ...valid.report, ...changes } }), { error: code })
    })
  }

  it('treats the largest 64-bit numbers as too large, even after re-encoding them', () => {
    const other = loadReferenceType('StatusMessage')
    const fields = other.toObject(other.decode(encodeStatusMessage(signed)), { longs: String })
    for (const [changes, code] of [
      [{ sequence: String(2n ** 64n - 1n) }, 'bad-sequence'],
      [{ report: { clockKnown: true, clockOffset: String(2n ** 63n - 1n) } }, 'bad-clock-offset'],
      [{ report: { clockKnown: true, clockOffset: String(-(2n ** 63n)) } }, 'bad-clock-offset'],
    ] as const) {
      const wire = StatusMessage.decode(other.encode(other.fromObject({ ...fields, ...changes })).finish())
      assert.deepEqual(parseStatus(wire), { error: code })
      assert.deepEqual(StatusMessage.decode(StatusMessage.encode(wire)), wire)
    }
  })

  it('returns the code of the first error', () => {
    const order = ['peerId', 'instance', 'sequence', 'sentAt', 'agent', 'constants', 'report', 'signature'] as const
    const allInvalid: Pick<WireStatus, (typeof order)[number]> = {
      peerId: '',
      instance: toHex(new Uint8Array()),
      sequence: TOO_LARGE,
      sentAt: TOO_LARGE,
      agent: '',
      constants: { ...valid.constants, pairs: [] },
      report: { ...valid.report, uptimeMs: TOO_LARGE },
      signature: new Uint8Array(),
    }
    const codes = order.map((_, validCount) => {
      const rest = order.slice(validCount).map((key) => [key, allInvalid[key]])
      const shaped = parseChangedStatus(Object.fromEntries(rest) as Partial<WireStatus>)
      return isErr(shaped) ? shaped.error : undefined
    })
    assert.deepEqual(codes, [
      'bad-peer-id',
      'bad-instance',
      'bad-sequence',
      'bad-time',
      'bad-agent',
      'bad-constants',
      'bad-uptime',
      'signature-length',
    ])
  })
})

describe('the status topic', () => {
  it('is the price topic with the suffix /status', () => {
    assert.equal(getTopicNames('test-network').status, '/gossip-price/1/test-network/status')
  })
})
