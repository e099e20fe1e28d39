import assert from 'node:assert/strict'
import protobuf from 'protobufjs'
import { textOf } from '../documents.ts'

/** The schema of docs/protocol.md that has this message. */
export function schemaOf(message: string): string {
  const blocks = textOf('docs/protocol.md').matchAll(/```proto\n([\s\S]*?)```/g)
  const [, schema = ''] = [...blocks].find(([, text = '']) => text.includes(`message ${message} {`)) ?? []
  assert.notEqual(schema, '', message)
  return `syntax = "proto3";\n${schema}`
}

/** The message in an independent protobuf library. */
export function otherTypeOf(message: string, schema: string = schemaOf(message)): protobuf.Type {
  return protobuf.parse(schema).root.resolveAll().lookupType(message)
}
