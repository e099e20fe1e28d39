import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type TypedDataDefinition, hashStruct, hashTypedData, recoverTypedDataAddress } from 'viem'
import { NoticeSigner } from '../../../src/core/consensus/notice-signer.ts'
import { createLocalSigner } from '../../../src/core/keys/typed-data-signer.ts'
import { toChecksumAddress } from '../../../src/protocol/address.ts'
import { getDomain } from '../../../src/protocol/eip712.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import type { StatusSettings, NodeReport, NodeStatus } from '../../../src/protocol/status.ts'
import { STATUS_STRUCT, computeSettingsDigest, getStatusDataToSign } from '../../../src/protocol/typed-data.ts'
import * as fc from '../../helpers/fast-check.ts'
import { anyStatusSettings, anyStatus, createAgreedSettings, createStatus } from '../../helpers/p2p/signed-notices.ts'
import { bob, testCurve } from '../../helpers/protocol/statements.ts'

/** The constants in the EIP-712 format that viem expects. */
function toTypedSettings(agreed: StatusSettings) {
  return {
    network: agreed.network,
    pairs: agreed.pairs,
    source: agreed.source,
    interval: BigInt(agreed.intervalMs),
    quietPeriod: BigInt(agreed.quietPeriodMs),
    minimum: agreed.minimumSigners,
    maximum: agreed.maximumSigners,
    deviation: agreed.maxDeviation,
    signerCount: agreed.signerCount,
    signers: agreed.signersHash,
  }
}

/** The report as signed according to docs/protocol.md: unknown values are 0. */
function reportForWallets(reported: NodeReport) {
  return {
    uptime: BigInt(reported.uptimeMs),
    peers: reported.peers,
    clockKnown: reported.clockOffsetMs !== undefined,
    clockOffset: BigInt(reported.clockOffsetMs ?? 0),
    received: reported.received.map(({ signer, statements, signatures }) => ({
      signer,
      statements: BigInt(statements),
      signatures: BigInt(signatures),
    })),
    outbox: BigInt(reported.outbox),
    lastCommitted: BigInt(reported.lastCommittedAtMs ?? 0),
    historyRoot: reported.historyRoot ?? (`0x${'00'.repeat(32)}` as const),
  }
}

function toTypedData(nodeStatus: NodeStatus) {
  return {
    domain: getDomain(nodeStatus.constants.network),
    types: STATUS_STRUCT.types,
    primaryType: 'Status',
    message: {
      ...nodeStatus,
      sequence: BigInt(nodeStatus.sequence),
      sentAt: BigInt(nodeStatus.sentAt),
      constants: toTypedSettings(nodeStatus.constants),
      report: reportForWallets(nodeStatus.report),
    },
  } as const
}

describe('the types of STATUS', () => {
  it('contains the fields defined by the protocol, in order', () => {
    const written = Object.entries(STATUS_STRUCT.types).map(
      ([name, members]) => `${name}(${members.map((member) => `${member.type} ${member.name}`).join(',')})`,
    )
    assert.deepEqual(written, [
      'Status(string peerId,bytes16 instance,uint64 sequence,uint64 sentAt,string agent,Constants constants,Report report)',
      'Constants(string network,string[] pairs,string source,uint64 interval,uint64 quietPeriod,uint16 minimum,uint16 maximum,uint64 deviation,uint16 signerCount,bytes32 signers)',
      'Received(address signer,uint64 statements,uint64 signatures)',
      'Report(uint64 uptime,string[] peers,bool clockKnown,int64 clockOffset,Received[] received,uint64 outbox,uint64 lastCommitted,bytes32 historyRoot)',
    ])
  })
})

describe('statusData', () => {
  it('matches the EIP-712 hash computed by viem', async () => {
    await fc.assert(
      fc.property(anyStatus, (nodeStatus) => {
        assert.equal(getStatusDataToSign(nodeStatus).digest, hashTypedData(toTypedData(nodeStatus)))
        assert.equal(
          getStatusDataToSign(nodeStatus).digest,
          hashTypedData(getStatusDataToSign(nodeStatus).typedData() as TypedDataDefinition),
        )
      }),
    )
  })

  it('depends on the network', () => {
    const otherNetwork = createStatus({ constants: createAgreedSettings({ network: 'another' }) })
    assert.notEqual(getStatusDataToSign(otherNetwork).digest, getStatusDataToSign(createStatus()).digest)
    assert.equal(getStatusDataToSign(createStatus()).digest, hashTypedData(toTypedData(createStatus())))
  })
})

describe('constantsDigest', () => {
  it('matches the hash of the Constants struct computed by viem', async () => {
    await fc.assert(
      fc.property(anyStatusSettings, (agreed) => {
        const data = toTypedSettings(agreed)
        assert.equal(
          computeSettingsDigest(agreed),
          hashStruct({ data, types: STATUS_STRUCT.types, primaryType: 'Constants' }),
        )
      }),
    )
  })
})

describe('a signed status', () => {
  it('contains the address of the signer, which viem recovers from the signature', async () => {
    const signer = new NoticeSigner(createLocalSigner(testCurve, bob))
    await fc.assert(
      fc.property(anyStatus, async (nodeStatus) => {
        const signed = await signer.signStatus(nodeStatus)
        assert.equal(signed.status, nodeStatus)
        assert.equal(signed.signer, bob.address)
        const recovered = await recoverTypedDataAddress({
          ...toTypedData(nodeStatus),
          signature: toHex(signed.signature),
        })
        assert.equal(recovered, toChecksumAddress(bob.address))
      }),
      { numRuns: 20 },
    )
  })
})
