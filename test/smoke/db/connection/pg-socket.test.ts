import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { connectDatabase } from '../../../../src/db/connection/connection.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

// The types of pg are a separate package, so the type check wouldn't notice a change.
describe("pg's undocumented connection.stream", () => {
  it('ends a running query when it is destroyed', async (t) => {
    const { url } = await createTestDatabase(t)
    await using client = await connectDatabase({ logger: new RecordingLogger() }, url)
    const running = client.query('SELECT 1')
    client.connection.stream.destroy()
    await assert.rejects(running)
  })
})
