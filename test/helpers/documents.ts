import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/** The directory of the repository. */
export const ROOT = fileURLToPath(new URL('../../', import.meta.url))

/** Reads a file, given its path relative to the root of the repository. */
export function readRepositoryFile(path: string): string {
  return readFileSync(`${ROOT}${path}`, 'utf8')
}

/** Lists our Markdown documents in the root of the repository and in docs. */
export function listDocuments(): string[] {
  return [
    'CHANGELOG.md',
    'older-releases.md',
    'CONTRIBUTING.md',
    'README.md',
    'SECURITY.md',
    ...listPackagedFiles('docs').filter((path) => path.endsWith('.md')),
  ]
}

/** Lists the paths below a directory that `files` in package.json selects, which leaves out a user's own files. */
export function listPackagedFiles(directory: string): string[] {
  const { files } = JSON.parse(readRepositoryFile('package.json')) as { files: string[] }
  const patterns = files.filter((pattern) => pattern.startsWith(`${directory}/`))
  assert.notDeepEqual(patterns, [], `package.json lists no files in ${directory}`)
  return globSync(patterns, { cwd: ROOT }).toSorted()
}

/** Returns the targets of a document's links within this repository. Links in code are ignored. */
export function findLinks(text: string): string[] {
  const prose = text.replaceAll(/```[\s\S]*?```/g, '').replaceAll(/`[^`\n]*`/g, '')
  const links = [...prose.matchAll(/\]\(([^)\s]+)\)|<(?:img|source) [^>]*src(?:set)?="([^"]+)"/g)].map(
    ([, link, image]) => link ?? image ?? '',
  )
  return links.filter((link) => !/^[a-z]+:/.test(link))
}

/** Lists a document's headings, with any links reduced to their text. */
export function listHeadings(text: string): string[] {
  const headings = text.replaceAll(/```[\s\S]*?```/g, '').matchAll(/^#+ (.*)$/gm)
  return Array.from(headings, ([, heading = '']) => heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1'))
}

/** Returns the anchor that GitHub generates for a heading. */
export function toAnchor(heading: string): string {
  const withoutPunctuation = heading.replaceAll(/[^\p{L}\p{N} _-]/gu, '')
  return withoutPunctuation.toLowerCase().replaceAll(' ', '-')
}

/** Lists the anchors of a document's headings. */
export function listAnchors(text: string): Set<string> {
  return new Set(listHeadings(text).map(toAnchor))
}

/** A document of this repository. Its tables and code blocks are found by the text before them. */
export class Document {
  readonly text: string
  readonly #path: string

  constructor(path: string) {
    this.#path = path
    this.text = readRepositoryFile(path)
  }

  /** The cells of the first table after `mark`, by row, without the header. */
  getTable(mark: string): string[][] {
    const [, table = ''] = /\n((?:\|.*\|\n)+)/.exec(this.#getTextAfter(mark)) ?? []
    const [, rule, ...rows] = table.split('\n').filter((line) => line !== '')
    assert.match(rule ?? '', /^\| ---/, `${this.#path} has a table after ${mark}`)
    return rows.map((row) =>
      row
        .slice(1, -1)
        .split('|')
        .map((cell) => cell.trim()),
    )
  }

  /** The first fenced code block after `mark`. */
  getBlock(mark: string): string {
    const [, getBlock] = /\n```\w+\n([\s\S]*?)```\n/.exec(this.#getTextAfter(mark)) ?? []
    assert.ok(getBlock !== undefined, `${this.#path} has a block after ${mark}`)
    return getBlock
  }

  /** The first fenced code block inside a list item after `mark`. */
  getIndentedBlock(mark: string): string {
    const [, block] = /\n +```\w+\n([\s\S]*?)```\n/.exec(this.#getTextAfter(mark)) ?? []
    return block ?? assert.fail(`${this.#path} has no indented block after ${mark}`)
  }

  #getTextAfter(mark: string): string {
    const at = this.text.indexOf(mark)
    assert.notEqual(at, -1, `${this.#path} holds ${mark}`)
    assert.equal(this.text.indexOf(mark, at + 1), -1, `${this.#path} holds ${mark} once`)
    return this.text.slice(at + mark.length)
  }
}

/** Returns the contents of all Markdown code spans. */
export function findCodeSpans(text: string): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, inside = '']) => inside)
}

/** Removes the enclosing backticks. */
export function stripBackticks(cell: string | undefined): string {
  const [inside] = findCodeSpans(cell ?? '')
  assert.equal(`\`${inside}\``, cell)
  return inside ?? ''
}
