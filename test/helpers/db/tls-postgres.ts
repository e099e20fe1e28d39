import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { startOwnPostgres } from './postgres.ts'
import { query } from './postgres-server.ts'
import { createSelfSignedCertificate } from '../self-signed.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export interface TlsPostgres {
  /** The URL for a role that may log in, without TLS options. */
  readonly url: string
  readonly superuserUrl: string
  /** The files of its self-signed certificate for 127.0.0.1, and of the key. */
  readonly certificate: string
  readonly key: string
  /** Replaces the lines of pg_hba.conf, except for the superuser's. */
  setRules(rules: readonly string[]): Promise<void>
  /** Sets how the role may connect: the connection type in pg_hba.conf, and its options. */
  letIn(kind: 'host' | 'hostssl', options?: string): Promise<void>
}

/** A server with TLS whose certificate is also trusted as a client certificate. */
export async function startTlsPostgres(t: TestContext): Promise<TlsPostgres> {
  const { url } = await startOwnPostgres(t)
  const directory = await temporaryDirectory(t)
  const { certificate, key } = createSelfSignedCertificate()
  const files = { certificate: join(directory, 'server.crt'), key: join(directory, 'server.key') }
  await writeFile(files.certificate, certificate)
  await writeFile(files.key, key, { mode: 0o600 })
  // Written by the server's user, since only the owner may have read access.
  const put = (name: string, text: string): Promise<unknown> =>
    query(url, `COPY (SELECT unnest(string_to_array('${text}', E'\\n'))) TO PROGRAM 'umask 077; cat > ${name}'`)
  await put('server.crt', certificate)
  await put('server.key', key)
  await query(url, `ALTER SYSTEM SET ssl_ca_file = 'server.crt'`)
  await query(url, `ALTER SYSTEM SET ssl = on`)
  await query(url, 'SELECT pg_reload_conf()')
  await query(url, `CREATE ROLE guest LOGIN PASSWORD 'guest'`)
  async function setRules(rules: readonly string[]): Promise<void> {
    await put('pg_hba.conf', ['host all postgres 127.0.0.1/32 scram-sha-256', ...rules].join('\n'))
    await query(url, 'SELECT pg_reload_conf()')
  }
  return {
    url: Object.assign(new URL(url), { username: 'guest', password: 'guest' }).href,
    ...files,
    superuserUrl: url,
    setRules,
    letIn: (kind, options = '') => setRules([`${kind} all guest 127.0.0.1/32 scram-sha-256 ${options}`]),
  }
}
