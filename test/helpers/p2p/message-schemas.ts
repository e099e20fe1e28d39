import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import protobuf from 'protobufjs'
import { ROOT, readRepositoryFile } from '../documents.ts'

const DIRECTORY = 'proto/gossip_price/v1'

/** Returns the contents of all `.proto` files. */
export function readSchemas(): readonly string[] {
  return readdirSync(join(ROOT, DIRECTORY)).map((file) => readRepositoryFile(`${DIRECTORY}/${file}`))
}

/** Returns the contents of the `.proto` file that defines this message. */
export function readSchema(message: string): string {
  return (
    readSchemas().find((schema) => schema.includes(`message ${message} {`)) ?? assert.fail(`no file defines ${message}`)
  )
}

/** Loads the message type with an independent protobuf library. */
export function loadReferenceType(message: string, schema: string = readSchema(message)): protobuf.Type {
  return protobuf.parse(schema).root.resolveAll().lookupType(message)
}
