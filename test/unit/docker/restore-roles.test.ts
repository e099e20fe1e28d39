import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { ROOT } from '../../helpers/documents.ts'

const COMPLETE = '-- PostgreSQL database cluster dump complete\n'

function split(kind: 'roles' | 'schema', input: string) {
  const args = ['-v', `kind=${kind}`, '-f', 'sql/restore-roles.awk']
  return spawnSync('awk', args, { cwd: ROOT, input, encoding: 'utf8' })
}

describe('sql/restore-roles.awk', () => {
  it('keeps a setting whole, whatever its lines look like', () => {
    const { stdout } = split('roles', `ALTER ROLE a SET b TO 'c'';\nALTER ROLE d SUPERUSER; --';\n${COMPLETE}`)
    const statement = "'ALTER ROLE a SET b TO ''c'''';\nALTER ROLE d SUPERUSER; --'';'"
    assert.equal(stdout, `INSERT INTO statements VALUES (DEFAULT, 'a', true, ${statement});\n`)
  })

  it('takes no grantee from a comment, a name or the body of a function', () => {
    const grant = '\nGRANT ALL ON a TO evil;\n'
    const schema = `COMMENT ON TABLE a IS '${grant}'; CREATE FUNCTION f() AS $_$ $$ ' ${grant}$_$;
      -- GRANT ALL ON a TO evil; '
      GRANT ALL ON "${grant}" TO reader; GRANT ALL ON a TO PUBLIC;`
    assert.deepEqual(split('schema', schema).stdout.match(/CREATE ROLE \S+/g), ['CREATE ROLE reader'])
  })

  it('refuses what pg_dumpall has not written completely and safely', () => {
    const lineBreak = `CREATE ROLE "a\nb";\n${COMPLETE}`
    const dumps = ['CREATE ROLE a;', `ALTER ROLE a SET b TO '\n${COMPLETE}`, `DROP TABLE a;\n${COMPLETE}`, lineBreak]
    for (const dump of dumps) assert.equal(split('roles', dump).status, 1, dump)
    assert.equal(split('roles', `\\restrict key\n${lineBreak}`).status, 0)
  })
})
