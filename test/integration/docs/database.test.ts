import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Document, findCodeSpans, stripBackticks } from '../../helpers/documents.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { INTERVAL_MS, alice, bob, carol, price } from '../../helpers/protocol/statements.ts'

const queriesPage = new Document('docs/database.md')
const schemaPage = new Document('docs/database-schema.md')
const viewsPage = new Document('docs/database-views.md')

type Relation = { name: string; kind: string; columns: string[][] }

/** Every table and view except the lists of applied migrations, with `[name, type]` for each column. */
const RELATIONS_QUERY = `
  SELECT
    relname AS name,
    CASE relkind WHEN 'v' THEN 'view' ELSE 'table' END AS kind,
    json_agg(
      ARRAY[attname::text, replace(format_type(atttypid, atttypmod), 'timestamp with time zone', 'timestamptz')]
      ORDER BY attnum
    ) AS columns
  FROM pg_class
  JOIN pg_attribute ON attrelid = pg_class.oid AND attnum > 0 AND NOT attisdropped
  WHERE relnamespace = 'public'::regnamespace
    AND relkind IN ('r', 'p', 'v')
    AND relname NOT IN ('gossip_price_migrations', 'pgmigrations')
  GROUP BY relname, relkind`

/** `[name, type]` for each column in a relation's section, which either has a table or refers to another section. */
function readDocumentedColumns(relation: string): string[][] {
  const heading = `## \`${relation}\`\n`
  const page = [schemaPage, viewsPage].find(({ text }) => text.includes(heading))
  assert.ok(page !== undefined, `the manual has no section for ${relation}`)
  const [section = ''] = page.text.split(heading)[1]?.split(/^#/m) ?? []

  const sameAs = /same\s+columns\s+as\s+\[`(?<relation>\w+)`\]/.exec(section)?.groups?.['relation']
  if (sameAs !== undefined) {
    // Such a section can declare a type for all prices, and a different one for single columns.
    const priceType = /prices\s+as\s+`(?<type>[^`]+)`/.exec(section)?.groups?.['type'] ?? 'numeric'
    return readDocumentedColumns(sameAs).map(([name = '', type = '']) => {
      const ownType = new RegExp(`\`${name}\` is \`(?<type>[^\`]+)\``).exec(section)?.groups?.['type']
      return [name, ownType ?? (type === 'numeric' ? priceType : type)]
    })
  }

  return page.getTable(heading).map(([name, type, description]) => {
    assert.ok(description, `${relation}.${name} has no description`)
    return [stripBackticks(name), stripBackticks(type)]
  })
}

describe('the schema reference in the manual', () => {
  it('lists every table and view', async (t) => {
    const database = await createTestDatabase(t)
    const relations = await database.query<Relation>(RELATIONS_QUERY)
    const documented = schemaPage
      .getTable('## Tables\n')
      .map(([link = '', kind]) => [findCodeSpans(link)[0], kind] as const)
    assert.deepEqual(new Map(documented), new Map(relations.map(({ name, kind }) => [name, kind])))
  })

  it('describes every column, with its type', async (t) => {
    const database = await createTestDatabase(t)
    for (const { name, columns } of await database.query<Relation>(RELATIONS_QUERY)) {
      assert.deepEqual({ [name]: readDocumentedColumns(name) }, { [name]: columns })
    }
  })
})

describe('the introductory queries in the manual', () => {
  it('return rows in the quick start network', async (t) => {
    const database = await createTestDatabase(t)
    const network = 'gossip-price-10s-simulated'
    const observedAt = Date.UTC(2025, 0, 1) + INTERVAL_MS
    await openPriceTable(database, { network }).write([priceRow({ network, observedAt })])

    // The query for a given time has a test of its own, and Grafana's query contains a macro.
    const sections = queriesPage.text
      .split(/^## /m)
      .filter((text) => !/^(?:The price at a given time|Grafana)\n/.test(text))
    const databaseQueries = sections.flatMap((text) => text.match(/^SELECT [^;]*/gm) ?? [])
    const shellQueries = new Document('docs/cli.md').text.match(/(?<=psql -c ")[^"]*/g) ?? []
    assert.notEqual(databaseQueries.length, 0)
    assert.notEqual(shellQueries.length, 0)
    for (const query of [...databaseQueries, ...shellQueries]) {
      assert.notDeepEqual(await database.query(query), [], query)
    }
  })

  it('find the price of the last round at or before a given time', async (t) => {
    const database = await createTestDatabase(t)
    const network = 'gossip-price'
    const roundStart = Date.parse('2026-11-20T14:00:00Z')
    const median = priceRow({ network, price: price('3'), observedAt: roundStart + 1, proposer: bob.address })
    await openPriceTable(database, { network }).write([
      priceRow({ network, price: price('1'), observedAt: roundStart - INTERVAL_MS }),
      priceRow({ network, price: price('2'), observedAt: roundStart, proposer: alice.address }),
      median,
      priceRow({ network, price: price('4'), observedAt: roundStart + 2, proposer: carol.address }),
      priceRow({ network, price: price('5'), observedAt: roundStart + INTERVAL_MS }),
      priceRow({ network, pair: 'BTC-USD', observedAt: roundStart + 3 }),
    ])

    const rows = await database.query(queriesPage.getBlock('## The price at a given time'))
    assert.deepEqual(rows, [{ price: '3', time: new Date(roundStart + 1), id: median.attestation.id }])
  })
})
