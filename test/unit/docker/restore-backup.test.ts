import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { ROOT } from '../../helpers/documents.ts'

const HEADER = '-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: postgres\n'
const COMPLETE = '-- PostgreSQL database dump complete\n'

function formatRows(row: string): string {
  return `${HEADER}COPY public.prices (id) FROM stdin;\n${row}\n\\.\n`
}

/** Returns the rows that the script passes on to psql. */
function merge(input: string, options: readonly string[] = []): string[] {
  const args = [...options, '-f', 'sql/restore-backup.awk']
  const { status, stdout } = spawnSync('awk', args, { cwd: ROOT, input, encoding: 'utf8' })
  assert.equal(status, 0, input)
  return stdout.match(/^row-\w+$/gm) ?? []
}

describe('sql/restore-backup.awk', () => {
  it('takes no rows from a comment, a name or the body of a function', () => {
    const disguised = `\n${formatRows('row-disguised')}`
    for (const object of [
      `COMMENT ON TABLE a IS 'it''s "${disguised}';`,
      `CREATE TABLE "it's${disguised}" ();`,
      `CREATE FUNCTION f() AS $_$ $$ ' ${disguised}$_$;`,
      `-- Name: it's; Type: TABLE; Schema: shop;`,
      `${HEADER}COPY shop."prices; Type: TABLE DATA; Schema: public;" (id) FROM stdin;\nrow-disguised\n\\.`,
      `${HEADER}COPY shop.a ("b;\n\\.${disguised}") FROM stdin;\n\\.`,
    ]) {
      assert.deepEqual(merge(`${object}\n${formatRows('row-real')}${COMPLETE}`), ['row-real'], object)
    }
  })

  it('takes only the rows of the selected database', () => {
    const dumps = ['before', 'prices', 'after'].map(
      (name) => `-- Database "${name}" dump\n-- PostgreSQL database dump\n${formatRows(`row-${name}`)}${COMPLETE}`,
    )
    assert.deepEqual(merge(dumps.join(''), ['-v', 'database=prices']), ['row-prices'])
  })
})
