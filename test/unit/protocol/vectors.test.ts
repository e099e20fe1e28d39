import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { hashTypedData, recoverAddress } from 'viem'
import { toChecksumAddress, parseAddress } from '../../../src/protocol/address.ts'
import { getDomain } from '../../../src/protocol/eip712.ts'
import { fromHex, toHex } from '../../../src/protocol/hex.ts'
import { formatPrice, isPriceParseError, parsePrice } from '../../../src/protocol/price.ts'
import type { PriceStatement, Round } from '../../../src/protocol/statement.ts'
import { PRICE_STRUCT, computeStatementId } from '../../../src/protocol/typed-data.ts'

interface Vectors {
  readonly keys: readonly { readonly address: string }[]
  readonly statements: readonly StatementVector[]
}
interface StatementVector {
  readonly network: string
  readonly pair: string
  readonly price: string
  readonly priceInteger: string
  readonly round: string
  readonly observedAt: string
  readonly source: string
  readonly proposer: string
  readonly domainSalt: string
  readonly digest: string
  readonly signatures: readonly { readonly signer: string; readonly signature: string }[]
}

const vectors = JSON.parse(
  readFileSync(new URL('../../vectors/price-statements.json', import.meta.url), 'utf8'),
) as Vectors

function requireAddress(text: string) {
  const address = parseAddress(text)
  assert.ok(address, text)
  return address
}

function toStatement(vector: StatementVector): PriceStatement {
  const price = parsePrice(vector.price)
  assert.ok(!isPriceParseError(price))
  return {
    network: vector.network,
    pair: vector.pair,
    price,
    round: Number(vector.round) as Round,
    observedAt: Number(vector.observedAt),
    source: vector.source,
    proposer: requireAddress(vector.proposer),
  }
}

describe('test vectors created by an independent library', () => {
  for (const vector of vectors.statements) {
    const statement = toStatement(vector)

    describe(`${vector.network} ${vector.pair} ${vector.price}`, () => {
      it('parses the price to the same integer and formats it to the same text', () => {
        assert.equal(statement.price, BigInt(vector.priceInteger))
        assert.equal(formatPrice(statement.price), vector.price)
      })

      it('computes the same domain salt and digest', () => {
        assert.equal(getDomain(vector.network).salt, vector.domainSalt)
        assert.equal(computeStatementId(statement), vector.digest)
      })

      it('computes the same digest as viem', () => {
        const recomputed = hashTypedData({
          domain: getDomain(statement.network),
          types: PRICE_STRUCT.types,
          primaryType: 'Price',
          message: { ...statement, round: BigInt(statement.round), observedAt: BigInt(statement.observedAt) },
        })
        assert.equal(computeStatementId(statement), recomputed)
      })

      for (const { signer, signature } of vector.signatures) {
        it(`creates a digest from which viem recovers ${signer}`, async () => {
          assert.equal(
            await recoverAddress({ hash: computeStatementId(statement), signature: toHex(fromHex(signature)) }),
            signer,
          )
        })
      }
    })
  }

  for (const { address } of vectors.keys) {
    it(`formats ${address} with its EIP-55 checksum`, () => {
      assert.equal(toChecksumAddress(requireAddress(address.toLowerCase())), address)
    })
  }
})
