import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Document, listDocuments, readRepositoryFile } from '../../helpers/documents.ts'
import { SHELL_FUNCTIONS } from '../../helpers/shell-functions.ts'

const FUNCTION_NAME = /\b(?:run_\w+|print_signers|dump_backup)\b/g
const SINGLE_NODES = ['byHand', 'systemd', 'docker'] as const
/** A signer that has lost its history waits for the next ten-minute round, and then has to sign in it. */
const MIN_TIMEOUT_MINUTES = 15

/** The procedures that use shell functions, and the installations that follow them. */
const PROCEDURES = [
  ['docs/remove-old-rows.md', 'Delete old days', [...SINGLE_NODES, 'compose', 'helm']],
  ['docs/signing-keys.md', "If a single node's key has leaked", SINGLE_NODES],
  ['docs/backup-details.md', 'Restore over an existing node', SINGLE_NODES],
  ['docs/backup-details.md', 'Check a restore', [...SINGLE_NODES, 'compose', 'helm']],
  ['older-releases.md', 'If the variables are lost', SINGLE_NODES],
] as const

function readSection(page: string, heading: string): string {
  const [, rest] = readRepositoryFile(page).split(`## ${heading}\n`)
  return rest?.split('\n## ')[0] ?? assert.fail(`${page} has no section "${heading}"`)
}

function findInManual(pattern: RegExp): string[] {
  const pages = listDocuments().filter((page) => page !== 'CHANGELOG.md')
  const matches = pages.flatMap((page) => readRepositoryFile(page).match(pattern) ?? [])
  assert.notDeepEqual(matches, [])
  return matches
}

function getTimeoutMinutes(command: string): number {
  return Number(/--timeout[ =](\d+)m\b/.exec(command)?.[1] ?? 0)
}

function getRunOptions(block: string): string {
  return /docker run -d .*?:\/data/.exec(block)?.[0] ?? assert.fail(block)
}

describe('the common tasks of the manual', () => {
  it('use only functions that each of their installations defines, and link them', () => {
    for (const [page, heading, installations] of PROCEDURES) {
      const section = readSection(page, heading)
      assert.ok(section.includes('containers.md#shell-functions)'), heading)
      assert.ok(!section.includes("'COMMAND'"), heading)
      for (const installation of installations) {
        const names = section.match(FUNCTION_NAME) ?? assert.fail(heading)
        const undefinedNames = names.filter((name) => !SHELL_FUNCTIONS[installation].includes(`\n${name}() {`))
        assert.deepEqual(undefinedNames, [], `${heading}, ${installation}`)
      }
    }
  })

  it("keep keys and databases out of Docker's logs", () => {
    for (const name of ['run_in_data_dir', 'dump_backup']) {
      assert.match(SHELL_FUNCTIONS.docker, new RegExp(`^${name}\\(\\) .* --log-driver none `, 'm'))
    }
  })

  it("change a stopped container's files with the same options in the form and in the function", () => {
    const [command] = /(?<=^run_in_data_dir\(\) \{ ).* -c /m.exec(SHELL_FUNCTIONS.docker) ?? assert.fail()
    assert.ok(readRepositoryFile('docs/containers.md').includes(`${command}'COMMAND'`), command)
  })

  it('end each upgrade by showing the release of the running node', () => {
    const sections = [
      readSection('docs/upgrading.md', 'Upgrade a network'),
      readSection('docs/containers.md', 'Replace the container'),
      readSection('docs/docker-compose.md', 'Upgrade the cluster'),
      readSection('docs/kubernetes.md', 'Upgrade'),
    ]
    for (const section of sections) assert.match(section, /gossip-price status --once/)
  })

  it('replace a container with the options of the first one', () => {
    const replace = new Document('docs/containers.md').getIndentedBlock('2. Replace the container')
    assert.equal(getRunOptions(replace), getRunOptions(new Document('docs/service.md').getBlock('## With Docker')))
  })
})

describe('a command of the manual that waits for signers', () => {
  it("doesn't rely on Helm's timeout of five minutes", () => {
    const commands = findInManual(/helm (?:install|upgrade|rollback) [^`\n]*--wait[^`\n]*/g)
    const withSigners = commands.filter((command) => !command.includes('signers=0'))
    const impatient = withSigners.filter((command) => getTimeoutMinutes(command) < MIN_TIMEOUT_MINUTES)
    assert.deepEqual(impatient, [])
  })

  it('gives a rollout enough time, or sets no limit', () => {
    const withLimit = findInManual(/kubectl rollout status [^`&\n]*/g).filter((command) => command.includes('timeout'))
    const impatient = withLimit.filter((command) => getTimeoutMinutes(command) < MIN_TIMEOUT_MINUTES)
    assert.deepEqual(impatient, [])
  })
})
