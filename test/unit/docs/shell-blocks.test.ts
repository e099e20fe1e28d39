import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HELP as COMPLETION_HELP } from '../../../src/cli/commands/other/completion.ts'
import { listDocuments, listPackagedFiles, readRepositoryFile } from '../../helpers/documents.ts'

const SHELL_BLOCK = /^ *```(?:sh|bash|shell)\n[\s\S]*?^ *```/gm
const QUOTED_STRING = /'[^']*'|"[^"]*"/g

/** Lists the matching lines of all shell blocks, each after the path of its document. */
function findShellLines(isMatch: (line: string) => boolean): string[] {
  return listDocuments().flatMap((path) => {
    const blocks = readRepositoryFile(path).match(SHELL_BLOCK) ?? []
    const lines = blocks.flatMap((block) => block.split('\n'))
    return lines.filter(isMatch).map((line) => `${path}: ${line}`)
  })
}

describe('a shell block that is pasted into zsh, the default shell of macOS', () => {
  it('has no comment, which zsh would pass as arguments', () => {
    const comments = findShellLines((line) => /(^|\s)#/.test(line.replaceAll(QUOTED_STRING, "''")))
    assert.deepEqual(comments, [])
  })

  it('has braces around a variable before a colon and a letter, which zsh would read as a modifier', () => {
    const modifiers = findShellLines((line) => /\$\w+:[a-z]/i.test(line))
    assert.deepEqual(modifiers, [])
  })
})

it("each psql on the user's machine ignores .psqlrc if it changes data, or if its output is parsed", () => {
  const headers = listPackagedFiles('sql').flatMap((path) =>
    Array.from(readRepositoryFile(path).matchAll(/^(?:--|#) {3}.*psql.*/gm), ([line]) => `${path}: ${line}`),
  )
  const codeSpans = listDocuments().flatMap((path) =>
    Array.from(readRepositoryFile(path).matchAll(/`[^`\n]*psql -[cv] [^`\n]*`/g), ([span]) => `${path}: ${span}`),
  )
  const commands = [...findShellLines((line) => /\bpsql\b/.test(line)), ...headers, ...codeSpans]
  const runsInContainer = /(?:exec|run) .*psql|postgres:\S+ psql/
  const onlyDisplays = /psql -c "SELECT [^"]*"$/
  const unsafe = commands.filter((line) => !runsInContainer.test(line) && !onlyDisplays.test(line))
  assert.deepEqual(
    unsafe.filter((line) => !line.includes('psql -X')),
    [],
  )
})

it("no command lists Compose's signers by name, because it would leave out a fifth one", () => {
  assert.deepEqual(
    findShellLines((line) => /\bnode1 node2\b/.test(line)),
    [],
  )
})

it('each curl and fetch in the manual and the examples has a time limit', () => {
  const pages = listDocuments().filter((path) => path !== 'CHANGELOG.md')
  const requests = [...pages, ...listPackagedFiles('examples')].flatMap((path) =>
    Array.from(readRepositoryFile(path).matchAll(/\bcurl (?:-|'?http).*|\bfetch\(.*/g), ([line]) => `${path}: ${line}`),
  )
  assert.notEqual(requests.length, 0)
  assert.deepEqual(
    requests.filter((line) => !/--max-time|signal/.test(line)),
    [],
  )
})

it("each command that appends to a user's file starts a new line, because the file may not end with one", () => {
  const texts = [...listDocuments().map(readRepositoryFile), COMPLETION_HELP]
  const commands = texts.flatMap((text) => text.match(/^.*(?: >> |\btee -a ).*$/gm) ?? [])
  assert.notEqual(commands.length, 0)
  assert.deepEqual(
    commands.filter((line) => !/printf '\\n[^']*\\n'/.test(line)),
    [],
  )
})

it('each page with a line for cron sets MAILTO, and says that cron needs a mail server', () => {
  const pages = listDocuments().filter((path) => /^\S+ \S+ \* \* \* /m.test(readRepositoryFile(path)))
  assert.notEqual(pages.length, 0)
  for (const page of pages) {
    const text = readRepositoryFile(page)
    assert.match(text, /^MAILTO=/m, page)
    assert.match(text, /mail server|\(operations\.md#alerts\)/, page)
  }
})

it('each line for cron redirects the summary that its command prints after a success, so that only failures are mailed', () => {
  const lines = listDocuments().flatMap((path) => readRepositoryFile(path).match(/^\S+ \S+ \* \* \* .*$/gm) ?? [])
  const withSummary = lines.filter((line) => /gossip-price publish |docker\/backup\.sh/.test(line))
  assert.notEqual(withSummary.length, 0)
  assert.deepEqual(
    withSummary.filter((line) => !/ (> \/dev\/null|\| logger -t \S+)$/.test(line)),
    [],
  )
})
