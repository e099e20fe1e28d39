import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { describe, it } from 'node:test'
import { DUMP_END, DUMP_START, readDump } from '../../../../src/db/dump/read-dump.ts'

const copyRow = (row: string): string => `COPY public.prices (id) FROM stdin;\n${row}\n\\.\n`
const toDump = (body: string): string => `${DUMP_START}\n${body}\n${DUMP_END}\n`

async function read(dump: string, database?: string) {
  const warnings: string[] = []
  const chunks = Readable.from(Array.from(Buffer.from(dump), (byte) => Buffer.of(byte)))
  const batches = await Array.fromAsync(readDump(chunks, { database, warn: (message) => void warnings.push(message) }))
  return { lines: batches.flatMap(({ lines }) => lines), ...batches[0]?.layout, warnings }
}

describe('readDump', () => {
  it('takes no rows from a comment, a name, a rule or the body of a function', async () => {
    const disguised = `\n${copyRow('disguised')}INSERT INTO public.prices VALUES (1);\n`
    for (const object of [
      `COMMENT ON TABLE a IS 'it''s "${disguised}';`,
      `CREATE TABLE "it's${disguised}" ();`,
      `CREATE FUNCTION f() AS $_$ $$ ' ${disguised}$_$;`,
      'CREATE FUNCTION f() BEGIN ATOMIC\n SELECT 1;\n INSERT INTO public.prices VALUES (1);\nEND;',
      String.raw`\connect it's`,
      `-- Name: it's; Type: TABLE; Schema: shop;`,
      `COPY shop."public.prices" (id) FROM stdin;\n'\nINSERT INTO public.prices VALUES (1);\n\\.`,
      `COPY shop.a ("b;\n\\.${disguised}") FROM stdin;\n\\.`,
      `INSERT INTO public.orders VALUES\n\t('${disguised}');`,
    ]) {
      assert.deepEqual((await read(toDump(`${object}\n${copyRow('real')}`))).lines, ['real'], object)
    }
  })

  it('converts the constants of an INSERT, and takes its columns from CREATE TABLE', async () => {
    const create =
      'CREATE TABLE public.prices (\n    id text,\n    "My, ""note""" text,\n    CONSTRAINT a CHECK (true)\n);'
    const insert = "INSERT INTO public.prices VALUES\n\t('it''s\n\\', NULL),\n\t(1.5e+30, DEFAULT);"
    const { lines, columns } = await read(toDump(`${create}\n${insert}`))
    assert.deepEqual(lines, [String.raw`it's\n\\` + '\t\\N', '1.5e+30\t\\N'])
    assert.deepEqual(columns, ['id', 'My, "note"'])
  })

  it('ignores a statement after an INSERT, and marks a row with an expression as damaged', async () => {
    const inserts = ['(1); DROP TABLE prices;', '(pg_sleep(1));', '(2) RETURNING f();', '(3);']
    const { lines, warnings } = await read(
      toDump(inserts.map((rest) => `INSERT INTO public.prices VALUES ${rest}`).join('\n')),
    )
    assert.deepEqual([lines, warnings.length], [['1', undefined, undefined, '3'], 1])
  })

  it("follows the dump's encoding, its setting for backslashes, and the line breaks of Windows", async () => {
    const dump = toDump(String.raw`SET client_encoding = 'LATIN1';
SET standard_conforming_strings = off;
INSERT INTO public.prices VALUES ('a\\b');`)
    const { lines, encoding } = await read(dump.replaceAll('\n', '\r\n'))
    assert.deepEqual([lines, encoding], [[String.raw`a\\b`], 'LATIN1'])
  })

  it('accepts an empty table in a dump that was made with --inserts', async () => {
    const { lines } = await read(toDump('-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -'))
    assert.deepEqual(lines, [])
  })

  it('refuses rows after the last line, and the output of pg_dumpall without its own last line', async () => {
    const dump = toDump(copyRow('row'))
    await assert.rejects(read(dump + copyRow('appended')), { code: 'cut-off' })
    await assert.rejects(read(`-- PostgreSQL database cluster dump\n${dump}`), { code: 'cut-off' })
  })

  it('needs a choice between several databases', async () => {
    const dump = ['a', 'prices', 'b'].map((name) => `-- Database "${name}" dump\n${toDump(copyRow(name))}`).join('')
    assert.deepEqual((await read(dump, 'prices')).lines, ['prices'])
    await assert.rejects(read(dump), { code: 'several-databases' })
    await assert.rejects(read(dump, 'missing'), { code: 'no-prices' })
  })

  it('refuses a dump that is cut off anywhere', async () => {
    const dump = toDump(`${copyRow('row')}INSERT INTO public.prices VALUES ('a\nb');`).trimEnd()
    for (let length = DUMP_START.length; length < dump.length; length += 3) {
      await assert.rejects(read(dump.slice(0, length)), { code: 'cut-off' }, dump.slice(0, length))
    }
  })
})
