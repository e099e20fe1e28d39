import type { TestDatabase } from './postgres.ts'

/** Changes a setting for all later connections to a database. */
export async function setForDatabase(database: TestDatabase, setting: string): Promise<void> {
  await database.query(`ALTER DATABASE ${new URL(database.url).pathname.slice(1)} SET ${setting}`)
}
