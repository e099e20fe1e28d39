import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { globSync } from 'node:fs'
import protobuf from 'protobufjs'
import { PriceMessage } from '../../../src/core/gossip/price-message.ts'
import type { ProtoType } from '../../../src/lib/protobuf.ts'
import { RefusalMessage } from '../../../src/p2p/notices/refusal-message.ts'
import { StatusMessage } from '../../../src/p2p/notices/status-message.ts'
import { SyncRequestCodec, SyncResponseCodec } from '../../../src/p2p/sync/sync-messages.ts'
import { ROOT, listPackagedFiles } from '../../helpers/documents.ts'
import { loadReferenceType, readSchemas } from '../../helpers/p2p/message-schemas.ts'

const CODECS = {
  PriceMessage,
  StatusMessage,
  RefusalMessage,
  SyncQuestion: SyncRequestCodec,
  SyncAnswer: SyncResponseCodec,
}

/** The fields whose names in our code differ from those in the files by more than the suffix `Ms`. */
const PROTO_NAMES: Readonly<Record<string, string>> = {
  minimumSigners: 'minimum',
  maximumSigners: 'maximum',
  maxDeviation: 'deviation',
  signersHash: 'signers',
  lastCommittedAtMs: 'lastCommitted',
  entries: 'statements',
}

function describeCodec(type: ProtoType): unknown {
  if (typeof type === 'string') return type
  const fields = Object.entries(type).map(([name, { number, isRepeated = false, protoType }]) => [
    PROTO_NAMES[name] ?? name.replace(/Ms$/, ''),
    { number, isRepeated, type: describeCodec(protoType) },
  ])
  return Object.fromEntries(fields)
}

function describeMessage(message: protobuf.Type): unknown {
  const fields = message.fieldsArray.map(({ name, id, repeated, type, resolvedType }) => [
    name,
    {
      number: id,
      isRepeated: repeated,
      type: resolvedType instanceof protobuf.Type ? describeMessage(resolvedType) : type,
    },
  ])
  return Object.fromEntries(fields)
}

describe('the .proto files', () => {
  for (const [name, codec] of Object.entries(CODECS)) {
    it(`declare the same fields, numbers and types as the codec of ${name}`, () => {
      assert.deepEqual(describeMessage(loadReferenceType(name)), describeCodec(codec.protoType))
    })
  }

  it('can be loaded together, as one package', () => {
    const root = new protobuf.Root()
    for (const schema of readSchemas()) assert.equal(protobuf.parse(schema, root).package, 'gossip_price.v1')
    root.resolveAll()
  })

  it('are in the npm package', () => {
    const files = globSync('proto/**/*.proto', { cwd: ROOT }).toSorted()
    assert.notDeepEqual(files, [])
    assert.deepEqual(listPackagedFiles('proto'), files)
  })
})
