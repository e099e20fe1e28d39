import assert from 'node:assert/strict'
import { realpath, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const SIGNERS = `--signers 0x${'1'.repeat(40)}`

/** Creates a working directory with a spreadsheet and one file of a node. */
async function createDirectory(t: TestContext): Promise<string> {
  const directory = await realpath(await temporaryDirectory(t))
  await writeFile(join(directory, 'paid.csv'), 'date,amount\n2026-01-01,1\n')
  await writeFile(join(directory, 'peer-key'), '')
  return directory
}

describe('the error for a relative path that does not exist', () => {
  for (const [command, path] of [
    ['value pay.csv', 'pay.csv'],
    ['value paid.csv --mapping mapping.json', 'mapping.json'],
    ['value paid.csv --rates rates.zip', 'rates.zip'],
    [`verify proof.json ${SIGNERS}`, 'proof.json'],
    ['backup backups/node.tar --data-dir .', 'backups'],
    ['restore node.tar --data-dir restored', 'node.tar'],
    ['keys import key.json', 'key.json'],
    ['keys show --key-file paid.csv --key-password-file password.txt', 'password.txt'],
    ['evidence check proof.json', 'proof.json'],
    ['evidence show paid.csv --out copies/proof.json', 'copies/proof.json'],
    ['evidence list --dir node1/evidence', 'node1'],
    ['push --feeds feeds.json', 'feeds.json'],
    ['prices --data-dir node1', 'node1'],
    ['status --data-dir node1', 'node1'],
    ['members --data-dir node1', 'node1'],
    ['members approve --data-dir node1', 'node1'],
  ] as const) {
    it(`shows the full path after ${command}`, async (t) => {
      const directory = await createDirectory(t)
      const { exitCode, stderr } = await runCli(command.split(' '), { directory })
      assert.notEqual(exitCode, 0)
      assert.ok(stderr.includes(join(directory, path)), stderr)
    })
  }

  // These values may be a secret instead of a path.
  for (const [command, env] of [
    ['keys show --key-file hunter2', {}],
    ['keys show', { GP_KEYFILE: 'hunter2' }],
    ['join @hunter2', {}],
    ['verify paid.csv --signers @signers.txt', {}],
    [`verify paid.csv ${SIGNERS} --stamp-roots roots.pem`, {}],
    ['verify postgres://ada:hunter2@db/prices', {}],
  ] as const) {
    it(`shows the working directory, and no secret, after ${command}`, async (t) => {
      const directory = await createDirectory(t)
      const { stderr } = await runCli(command.split(' '), { directory, env })
      assert.ok(stderr.includes(directory) && !stderr.includes('hunter2'), stderr)
    })
  }

  it('explains that npm has left the directory in which the command was typed', async (t) => {
    const directory = await createDirectory(t)
    const npm = { npm_package_name: 'gossip-price', npm_lifecycle_event: 'gossip-price' }
    const runFrom = async (typedIn: string, file: string): Promise<string> =>
      (await runCli(['value', file], { directory, env: { ...npm, INIT_CWD: typedIn } })).stderr

    const subdirectory = join(directory, 'taxes')
    assert.ok((await runFrom(subdirectory, 'pay.csv')).includes(subdirectory))
    assert.doesNotMatch(await runFrom(subdirectory, '/missing/pay.csv'), /\bnpm /)
    assert.doesNotMatch(await runFrom(directory, 'pay.csv'), /\bnpm /)
  })
})
