import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type TypedDataDefinition, hashTypedData, recoverTypedDataAddress, zeroHash } from 'viem'
import { NoticeSigner } from '../../../src/core/consensus/notice-signer.ts'
import { createLocalSigner } from '../../../src/core/keys/typed-data-signer.ts'
import { toChecksumAddress } from '../../../src/protocol/address.ts'
import { getDomain } from '../../../src/protocol/eip712.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import type { Refusal } from '../../../src/protocol/refusal.ts'
import { REFUSAL_STRUCT, getRefusalDataToSign } from '../../../src/protocol/typed-data.ts'
import * as fc from '../../helpers/fast-check.ts'
import { anyRefusal, createRefusal } from '../../helpers/p2p/signed-notices.ts'
import { carol, testCurve } from '../../helpers/protocol/statements.ts'

/** A refusal in the EIP-712 format that viem expects. */
function toTypedData({ network, statement, reason, ownPrice, signedInstead, refusedAt }: Refusal) {
  return {
    domain: getDomain(network),
    types: REFUSAL_STRUCT.types,
    primaryType: 'Refusal',
    message: {
      statement,
      reason,
      ownPrice: ownPrice ?? 0n,
      signedInstead: signedInstead ?? zeroHash,
      refusedAt: BigInt(refusedAt),
    },
  } as const
}

describe('the types of REFUSAL', () => {
  it('contains the fields defined by the protocol, in order', () => {
    assert.equal(
      REFUSAL_STRUCT.types.Refusal.map(({ type, name }) => `${type} ${name}`).join(','),
      'bytes32 statement,string reason,uint256 ownPrice,bytes32 signedInstead,uint64 refusedAt',
    )
  })
})

describe('refusalData', () => {
  it('matches the EIP-712 hash computed by viem', async () => {
    await fc.assert(
      fc.property(anyRefusal, (sample) => {
        assert.equal(getRefusalDataToSign(sample).digest, hashTypedData(toTypedData(sample)))
        assert.equal(
          getRefusalDataToSign(sample).digest,
          hashTypedData(getRefusalDataToSign(sample).typedData() as TypedDataDefinition),
        )
      }),
      { numRuns: 100 },
    )
  })

  it('depends on the network', () => {
    assert.notEqual(
      getRefusalDataToSign(createRefusal({ network: 'another' })).digest,
      getRefusalDataToSign(createRefusal()).digest,
    )
    assert.equal(getRefusalDataToSign(createRefusal()).digest, hashTypedData(toTypedData(createRefusal())))
  })
})

describe('a signed refusal', () => {
  it('contains the address of the signer, which viem recovers from the signature', async () => {
    const signer = new NoticeSigner(createLocalSigner(testCurve, carol))
    await fc.assert(
      fc.property(anyRefusal, async (sample) => {
        const signed = await signer.signRefusal(sample)
        assert.equal(signed.refusal, sample)
        assert.equal(signed.signer, carol.address)
        const recovered = await recoverTypedDataAddress({ ...toTypedData(sample), signature: toHex(signed.signature) })
        assert.equal(recovered, toChecksumAddress(carol.address))
      }),
      { numRuns: 20 },
    )
  })
})
