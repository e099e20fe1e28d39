import assert from 'node:assert/strict'
import protobuf from 'protobufjs'
import { readRepositoryFile } from '../documents.ts'

/** Returns the protobuf schema in docs/protocol.md that defines this message. */
export function readSchema(message: string): string {
  const blocks = readRepositoryFile('docs/protocol.md').matchAll(/```proto\n([\s\S]*?)```/g)
  const [, schema = ''] = [...blocks].find(([, text = '']) => text.includes(`message ${message} {`)) ?? []
  assert.notEqual(schema, '', message)
  return `syntax = "proto3";\n${schema}`
}

/** Loads the message type with an independent protobuf library. */
export function loadReferenceType(message: string, schema: string = readSchema(message)): protobuf.Type {
  return protobuf.parse(schema).root.resolveAll().lookupType(message)
}
