import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { quoteForShell } from '../../../../../src/lib/text.ts'
import { ROOT } from '../../../../helpers/documents.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'
import { skipUnless } from '../../../../helpers/required-tools.ts'

function skipWithout(shell: string): { readonly skip: string | false } {
  return { skip: skipUnless(spawnSync(shell, ['-c', 'true']).status === 0, `${shell} is not installed`) }
}

/** Runs a script in a directory that has a file `proof.json`, with `gossip-price` on the PATH. Returns the output lines. */
async function runShell(t: TestContext, shell: string, script: string): Promise<readonly string[]> {
  const directory = await temporaryDirectory(t)
  const main = [process.execPath, join(ROOT, 'dist/main.js')].map(quoteForShell).join(' ')
  await writeFile(join(directory, 'gossip-price'), `#!/bin/sh\nexec ${main} "$@"\n`, { mode: 0o755 })
  await writeFile(join(directory, 'proof.json'), '')
  const env = { PATH: `${directory}:${process.env['PATH']}`, HOME: directory }
  const { stdout } = await promisify(execFile)(shell, ['-c', script], { cwd: directory, env })
  return stdout.trimEnd().split('\n')
}

describe('shell completion', () => {
  it('suggests commands, options and allowed values, and leaves file names to the shell', async (t) => {
    const directory = await temporaryDirectory(t)
    for (const [typed, expected] of [
      ['ver', 'verify version'],
      ['members re', 'remove replace rename'],
      ['members --data-dir add li', 'list'],
      ['prices --limit 5 --fo', '--follow'],
      ['members add --mi', '--minimum'],
      ['value --rule ', 'moment close mean'],
      ['value --rule=cl', '--rule=close'],
      ['value --rule = cl', 'close'],
      ['completion ', 'bash zsh fish'],
      ['verify ', ''],
      ['members --data-dir ', ''],
    ] as const) {
      const { exitCode, stdout } = await runCli(['completion', 'suggest', '--', ...typed.split(' ')], { directory })
      const values = stdout.split('\n').flatMap((line) => line.split('\t')[0] || [])
      assert.deepEqual([exitCode, values.join(' ')], [0, expected], typed)
    }
  })

  it('works in bash', skipWithout('bash'), async (t) => {
    const script = `eval "$(gossip-price completion bash)"
      COMP_WORDS=(gossip-price members re) COMP_CWORD=2
      _gossip_price gossip-price re members
      echo "\${COMPREPLY[@]}"`
    assert.deepEqual(await runShell(t, 'bash', script), ['remove replace rename'])
  })

  it('works in zsh', skipWithout('zsh'), async (t) => {
    // zsh completes only on a terminal, so this prints what the script passes to its completion system.
    const script = `autoload -U compinit; compinit -u -D
      eval "$(gossip-price completion zsh)"
      _describe() { print -l -- "\${(@P)2}" }
      words=(gossip-price members ren) CURRENT=3 PREFIX=ren
      $_comps[gossip-price]`
    assert.deepEqual(await runShell(t, 'zsh', script), ['rename:Rename members'])
  })

  it('works in fish', skipWithout('fish'), async (t) => {
    const script = `gossip-price completion fish | source
      complete -C 'gossip-price members ren'
      complete -C 'gossip-price verify pro'`
    assert.deepEqual(await runShell(t, 'fish', script), ['rename\tRename members', 'proof.json'])
  })
})
