import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { describe, it } from 'node:test'
import { type Hex, type TypedData, hashStruct, hashTypedData, keccak256, recoverAddress, toHex } from 'viem'
import { IGNORE_CODES, REJECT_SEVERITIES } from '../../../src/core/gossip/validation-result.ts'
import { parsePriceMessage } from '../../../src/core/gossip/price-message.ts'
import { isErr } from '../../../src/lib/result.ts'
import { RefusalMessage, parseRefusal } from '../../../src/p2p/notices/refusal-message.ts'
import { StatusMessage, parseStatus } from '../../../src/p2p/notices/status-message.ts'
import { fillTemplate } from '../../../src/core/sources/http/response-paths.ts'
import { EXCHANGES } from '../../../src/core/sources/exchanges.ts'
import { fromHex } from '../../../src/protocol/hex.ts'
import { getRefusalDataToSign, computeStatementId, getStatusDataToSign } from '../../../src/protocol/typed-data.ts'
import { Document, readRepositoryFile, stripBackticks } from '../../helpers/documents.ts'

interface MessageVector {
  readonly kind: 'price' | 'status' | 'refusal'
  readonly topic: string
  readonly primaryType: string
  readonly message: Readonly<Record<string, unknown>>
  readonly digest: Hex
  readonly signatures: readonly { readonly signer: Hex; readonly signature: Hex }[]
  readonly bytes: Hex
  readonly messageId: Hex
}

const vectors = JSON.parse(readRepositoryFile('test/vectors/messages.json')) as {
  readonly domain: { readonly name: string; readonly version: string; readonly salt: Hex }
  readonly types: TypedData
  readonly signerSet: { readonly text: string; readonly hash: Hex }
  readonly constantsDigest: Hex
  readonly messages: readonly MessageVector[]
}
const protocol = new Document('docs/protocol.md')
const rules = { network: 'vectors', intervalMs: 600_000, maximumSigners: 16 }

/** The digest of a message as decoded by this implementation. */
const DIGESTS: Readonly<Record<MessageVector['kind'], (bytes: Uint8Array) => string>> = {
  price: (bytes) => {
    const read = parsePriceMessage(bytes, rules)
    return isErr(read) ? read.error : computeStatementId(read[0]?.statement ?? assert.fail('there is a statement'))
  },
  status: (bytes) => {
    const read = parseStatus(StatusMessage.decode(bytes))
    return isErr(read) ? read.error : getStatusDataToSign(read.status).digest
  },
  refusal: (bytes) => {
    const [wire = assert.fail('there is a refusal')] = RefusalMessage.decode(bytes).refusals
    const read = parseRefusal(wire, rules)
    return 'refusal' in read ? getRefusalDataToSign(read.refusal).digest : JSON.stringify(read)
  },
}

describe('test/vectors/messages.json', () => {
  for (const { kind, primaryType, message, digest, signatures, bytes, messageId } of vectors.messages) {
    it(`contains a ${kind} message that this implementation and viem hash identically`, async () => {
      assert.equal(hashTypedData({ domain: vectors.domain, types: vectors.types, primaryType, message }), digest)
      for (const { signer, signature } of signatures) {
        assert.equal((await recoverAddress({ hash: digest, signature })).toLowerCase(), signer)
        assert.ok(bytes.includes(signature.slice(2)))
      }
      assert.equal(DIGESTS[kind](fromHex(bytes)), digest)
      assert.equal(messageId, `0x${hash('sha256', fromHex(bytes))}`)
    })
  }

  it('contains the hashes of the signer set and of the constants', () => {
    const constants = vectors.messages.find(({ kind }) => kind === 'status')?.message['constants']
    const data = constants as Readonly<Record<string, unknown>>
    assert.equal(hashStruct({ data, types: vectors.types, primaryType: 'Constants' }), vectors.constantsDigest)
    assert.equal(keccak256(toHex(vectors.signerSet.text)), vectors.signerSet.hash)
    assert.equal(data['signers'], vectors.signerSet.hash)
  })
})

describe('docs/protocol.md', () => {
  it('lists every validation code', () => {
    for (const code of [...IGNORE_CODES, ...Object.keys(REJECT_SEVERITIES)]) {
      assert.ok(protocol.text.includes(`\`${code}\``), code)
    }
  })

  it('lists every exchange, with its request', () => {
    for (const [name, exchange] of Object.entries(EXCHANGES)) {
      const request = `\`${fillTemplate(exchange.url, 'ETH-USD', exchange)}\``
      assert.ok(protocol.text.includes(`| [\`${name}\`](`) && protocol.text.includes(request), `${name}: ${request}`)
    }
  })

  it('contains the first test vector as an example', () => {
    const [example] = vectors.messages
    assert.equal(stripBackticks(protocol.getTable('The hashes of the first statement').at(-1)?.[1]), example?.digest)
    const lines = protocol.getBlock('Its message with three signatures').split('\n')
    assert.equal(`0x${lines.map((line) => line.replace(/ {2}.*$/, '').replaceAll(' ', '')).join('')}`, example?.bytes)
  })
})
