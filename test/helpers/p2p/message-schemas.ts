import assert from 'node:assert/strict'
import protobuf from 'protobufjs'
import { readRepositoryFile } from '../documents.ts'

/** The schema of docs/protocol.md that has this message. */
export function readSchema(message: string): string {
  const blocks = readRepositoryFile('docs/protocol.md').matchAll(/```proto\n([\s\S]*?)```/g)
  const [, schema = ''] = [...blocks].find(([, text = '']) => text.includes(`message ${message} {`)) ?? []
  assert.notEqual(schema, '', message)
  return `syntax = "proto3";\n${schema}`
}

/** The message in an independent protobuf library. */
export function loadReferenceType(message: string, schema: string = readSchema(message)): protobuf.Type {
  return protobuf.parse(schema).root.resolveAll().lookupType(message)
}
