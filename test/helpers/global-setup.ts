import process from 'node:process'
import { SERVER_URL, startTestServer, type TestServer } from './db/postgres-server.ts'

let server: TestServer | undefined

/** Builds `dist/`, and starts one Postgres for the whole test run. */
export async function globalSetup(): Promise<void> {
  // Tests start their processes from `dist/`.
  await import('../../scripts/build.ts')
  server = await startTestServer()
  process.env[SERVER_URL] = server.url
}

export async function globalTeardown(): Promise<void> {
  await server?.stop()
}
