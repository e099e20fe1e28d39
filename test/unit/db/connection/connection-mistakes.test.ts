import assert from 'node:assert/strict'
import process from 'node:process'
import { describe, it } from 'node:test'
import { DatabaseError } from 'pg'
import { ConnectError } from '../../../../src/db/connection/connect-error.ts'
import { toUnavailableError } from '../../../../src/db/connection/database-errors.ts'
import { describeIgnoredTarget } from '../../../../src/db/connection/ignored-target.ts'
import { parseConnectionString } from '../../../../src/lib/connection-string.ts'

function findWarning(text: string): string | undefined {
  return describeIgnoredTarget(parseConnectionString(text), 'ada@db:5432/ada')
}

describe('a connection string', () => {
  it('may have separators in its passwords, and an equals sign in its names', () => {
    for (const text of [
      'sslpassword=a;b=c host=db',
      'host=db password=a;database=b',
      'postgres://ada:a;password=b@db/prices',
      'user=CN=node,OU=prices dbname=report=1 host=/run/port=1',
      "user='uid=node, OU=prices' host=db",
      'postgres://db/prices?database=prices',
    ]) {
      assert.equal(findWarning(text), undefined, text)
    }
  })

  it("in another driver's format causes a warning that names the database in use", () => {
    for (const text of [
      'host=db database=prices',
      'Host=db;Database=prices;Password=hunter2',
      'Password=hunter2;Server=db',
      'DATABASE_URL=postgres://ada:hunter2@db/prices',
      'DATABASE_URL="postgresql://ada:hunter2@db/prices?sslmode=require"',
      "database_url = 'postgres://ada:hunter2@db/prices'",
    ]) {
      const warning = findWarning(text) ?? ''
      assert.match(warning, /using ada@db:5432\/ada/)
      assert.doesNotMatch(warning, /hunter2/)
    }
  })
})

describe('a failed login', () => {
  it("is recognized in the errors of Supabase's pooler", () => {
    for (const reason of ['Tenant or user not found', '(ENOTFOUND) tenant/user postgres.abc not found']) {
      const error = Object.assign(new DatabaseError(reason, 0, 'error'), { code: 'XX000', severity: 'FATAL' })
      assert.equal(toUnavailableError(error, 'postgres://ada@db/prices').code, 'wrong-password')
    }
  })

  const noPassword = new ConnectError('missing-password', 'no password supplied')
  const cases = [
    ['a missing file', 'hunter2', noPassword, /PGPASSFILE does not exist/],
    ['a file without a matching line', import.meta.filename, noPassword, /PGPASSFILE has no matching line/],
    ['a wrong password', import.meta.filename, new Error('password authentication failed'), /PGPASSFILE/],
  ] as const
  for (const [what, path, error, expected] of cases) {
    it(`names PGPASSFILE, but not its value, for ${what}`, (t) => {
      const env = t.mock.property(process, 'env', { PGPASSFILE: path })
      const { message } = toUnavailableError(error, 'postgres://ada@db/prices')
      env.mock.restore()
      assert.match(message, expected)
      assert.ok(!message.includes(path))
    })
  }
})
