import type { TestContext } from 'node:test'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { readRepositoryFile } from '../documents.ts'
import { RecordingLogger } from '../recorders.ts'
import { query, replaceDatabaseName } from './postgres-server.ts'
import { startOwnPostgres } from './postgres.ts'

/** What each provider adds to an administrator that can create roles and databases. */
const PROVIDER_SETUPS = {
  rds: 'CREATE ROLE rds_superuser ROLE administrator',
  supabase: `
    ALTER ROLE administrator REPLICATION BYPASSRLS;
    GRANT pg_read_all_data TO administrator;
    CREATE ROLE anon; CREATE ROLE authenticated; CREATE ROLE service_role BYPASSRLS;
    ALTER DEFAULT PRIVILEGES FOR ROLE administrator, CURRENT_USER GRANT ALL ON TABLES TO anon, authenticated, service_role;
    ALTER DEFAULT PRIVILEGES FOR ROLE administrator, CURRENT_USER GRANT ALL ON FUNCTIONS TO anon, authenticated, service_role`,
  neon: `
    ALTER ROLE administrator REPLICATION BYPASSRLS;
    CREATE ROLE neon_superuser IN ROLE pg_read_all_data, pg_write_all_data ROLE administrator;
    CREATE ROLE anonymous; CREATE ROLE authenticated;
    ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO neon_superuser WITH GRANT OPTION;
    ALTER DEFAULT PRIVILEGES FOR ROLE administrator GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO authenticated`,
}

type Provider = keyof typeof PROVIDER_SETUPS
type OurRole = 'migrator' | 'writer' | 'reader'

export const PROVIDERS = Object.keys(PROVIDER_SETUPS) as Provider[]

export interface HostedPostgres {
  /** The URL of the customer's administrator, who owns the empty database. */
  readonly adminUrl: string
  /** The URL of the provider's superuser. */
  readonly superuserUrl: string
  readonly getUrl: (role: OurRole) => string
  readonly runRoleFile: (role: OurRole) => Promise<void>
  /** Creates our three roles and the tables, as the manual describes. */
  readonly setUpRoles: () => Promise<void>
}

/** Imitates a provider's roles. It starts a separate server, because roles belong to the whole server. */
export async function startHostedPostgres(t: TestContext, provider: Provider): Promise<HostedPostgres> {
  const server = await startOwnPostgres(t)
  await query(server.url, `CREATE ROLE administrator LOGIN CREATEDB CREATEROLE PASSWORD 'password'`)
  await query(server.url, 'CREATE DATABASE hosted OWNER administrator')
  const superuserUrl = replaceDatabaseName(server.url, 'hosted')
  await query(superuserUrl, PROVIDER_SETUPS[provider])

  const { host } = new URL(server.url)
  const adminUrl = `postgres://administrator:password@${host}/hosted`
  const getUrl = (role: OurRole): string => `postgres://prices_${role}:password@${host}/hosted`

  async function runRoleFile(role: OurRole): Promise<void> {
    await query(
      adminUrl,
      `${readRepositoryFile(`sql/prices-${role}.sql`)} ALTER ROLE prices_${role} PASSWORD 'password'`,
    )
  }
  async function setUpRoles(): Promise<void> {
    await runRoleFile('migrator')
    await migrate({ logger: new RecordingLogger() }, { url: getUrl('migrator') })
    await runRoleFile('writer')
    await runRoleFile('reader')
  }
  return { adminUrl, superuserUrl, getUrl, runRoleFile, setUpRoles }
}
