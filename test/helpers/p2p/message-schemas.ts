import assert from 'node:assert/strict'
import protobuf from 'protobufjs'
import { readRepositoryFile, listPackagedFiles } from '../documents.ts'

/** Returns the contents of all `.proto` files. */
export function readSchemas(): readonly string[] {
  return listPackagedFiles('proto').map(readRepositoryFile)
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
