import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NEEDS_TERMINAL, SURVIVING_DATABASE, createFakeEngine, onTerminal } from '../../helpers/docker/fake-engine.ts'

const RESTORE = 'sh clone/docker/restore.sh clone/backups/*'

/** An unexpected question gets no answer, which fails the restore. */
const COMMANDS = {
  'after a confirmation': `echo yes | ${onTerminal(RESTORE)}`,
  'with --yes': onTerminal(`${RESTORE} --yes`),
  'with --keep-database': onTerminal(`${RESTORE} --keep-database`),
  'without a terminal': RESTORE,
  'if a container belongs to this clone': `printf 'deleted-clone\\n.\\n' > engine/directories && ${onTerminal(RESTORE)}`,
  'if no database survives': `rm engine/postgres && ${onTerminal(RESTORE)}`,
}

describe('docker/restore.sh restores a cluster that is not running', NEEDS_TERMINAL, () => {
  for (const [name, command] of Object.entries(COMMANDS)) {
    it(name, async (t) => {
      const { succeed, read } = await createFakeEngine(t, SURVIVING_DATABASE)
      await succeed(`sh clone/docker/backup.sh && ${command}`)
      assert.match(read('engine/calls'), /--force-recreate/)
    })
  }
})
