import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdir, readdir, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { readRepositoryFile } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const instructions = readRepositoryFile('Dockerfile').replaceAll('\\\n', '').split('\n')
const finalStage = instructions.slice(instructions.findLastIndex((line) => line.startsWith('FROM ')))

/** Returns the shell command of the RUN instruction that contains `text`. */
function findCommand(text: string): string {
  const instruction = instructions.find((line) => line.startsWith('RUN ') && line.includes(text))
  return instruction?.slice('RUN '.length) ?? assert.fail(`no RUN instruction contains "${text}"`)
}

/** Returns the exit status of the warm-up step. Shell functions replace its programs, so nothing is started or deleted. */
function runWarmUp(timeoutStatus: number): number | null {
  const functions = `timeout() { return ${timeoutStatus}; }; rm() { :; }`
  return spawnSync('/bin/sh', ['-c', `${functions}; ${findCommand('timeout')}`]).status
}

describe('Dockerfile', () => {
  it('uses no option that requires buildx', () => {
    const buildxOption = /^(COPY|ADD|RUN) (--\S+ )*--(chmod|link|parents|exclude|mount|network)\b/
    assert.deepEqual(
      instructions.filter((line) => buildxOption.test(line)),
      [],
    )
  })

  it('lets every user read the files of a checkout that only its owner can read', async (t) => {
    const copies = finalStage.filter((line) => line.startsWith('COPY '))
    for (const copy of copies) assert.match(copy, /^COPY --from=build /)
    const sources = copies.flatMap((copy) => copy.match(/(?<= \/app\/)(?!node_modules)\S+/g) ?? [])

    const app = await temporaryDirectory(t)
    for (const source of sources) {
      const isDirectory = ['dist', 'migrations', 'sql', 'docs'].includes(source)
      const file = join(app, source, isDirectory ? 'file' : '')
      await mkdir(dirname(file), { recursive: true, mode: 0o700 })
      await writeFile(file, '', { mode: 0o600 })
    }
    assert.equal(spawnSync('/bin/sh', ['-c', findCommand('chmod -R')], { cwd: app }).status, 0)

    for (const path of await readdir(app, { recursive: true })) {
      const stats = await stat(join(app, path))
      const needsExecute = stats.isDirectory() || path.endsWith('.sh')
      assert.equal(stats.mode & 0o007, needsExecute ? 0o005 : 0o004, path)
    }
  })

  it('fails the build unless the warm-up node runs until it is stopped', () => {
    assert.equal(runWarmUp(124), 0)
    for (const status of [0, 1, 78, 126, 127]) assert.notEqual(runWarmUp(status), 0, `status ${status}`)
  })

  it('includes the manual that --help points to', () => {
    assert.ok(finalStage.includes('COPY --from=build /app/docs ./docs'))
    assert.match(readRepositoryFile('.dockerignore'), /^!docs$/m)
  })

  it('provides the entrypoint as the gossip-price command', () => {
    assert.ok(finalStage.includes('ENTRYPOINT ["/app/entrypoint.sh"]'))
    assert.ok(finalStage.includes('RUN ln -s /app/entrypoint.sh /usr/local/bin/gossip-price'))
  })

  it('has mount points for the signers that users add to the Compose file', () => {
    const script = `install() { printf '%s\\n' "$@"; }; ${findCommand('install -d')}`
    const directories = spawnSync('/bin/sh', ['-c', script], { encoding: 'utf8' }).stdout.split('\n')
    for (const number of [1, 5, 16]) assert.ok(directories.includes(`/data/node${number}`))
  })
})
