import { text } from 'node:stream/consumers'
import { connectDatabase } from '../../../src/db/connection/connection.ts'
import { writeDump } from '../../../src/db/dump/write-dump.ts'
import { RecordingLogger } from '../recorders.ts'
import type { TestDatabase } from './postgres.ts'

/** Returns the SQL that a backup of this database would contain. */
export async function dump({ url }: TestDatabase): Promise<string> {
  await using client = await connectDatabase({ logger: new RecordingLogger() }, url)
  return await text(writeDump(client))
}
