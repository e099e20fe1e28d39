import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join, posix } from 'node:path'
import { it } from 'node:test'
import { ROOT, textOf } from '../../helpers/documents.ts'

const IMPORT = /(?:^(?:import|export)\b[^'"]*?|\bimport\(\s*)'(\.[^']+)'/gm

/** The files that a file of `src/` imports. */
function importsOf(path: string): readonly string[] {
  return Array.from(textOf(`src/${path}`).matchAll(IMPORT), ([, target = '']) =>
    posix.join(posix.dirname(path), target),
  )
}

const files = globSync('**/*.ts', { cwd: join(ROOT, 'src') })

it('source folders import only from themselves and from the folders above them in docs/architecture.md', () => {
  const [, table = ''] = textOf('docs/architecture.md').split('<!-- folders -->')
  const folders = Array.from(table.split('\n\n')[0]?.matchAll(/^\| `([\w/-]+)` \|/gm) ?? [], ([, name = '']) => name)
  /** The place in the table of the innermost folder that it lists. */
  const placeOf = (path: string): number => {
    const parent = posix.dirname(path)
    return parent === '.' || folders.includes(parent) ? folders.indexOf(parent) : placeOf(parent)
  }
  const upward = files
    .filter((path) => path.includes('/'))
    .flatMap((path) => {
      assert.notEqual(placeOf(path), -1, `${path}: docs/architecture.md does not list its folder`)
      return importsOf(path)
        .filter((target) => placeOf(target) > placeOf(path))
        .map((target) => `${path} imports ${target}`)
    })
  assert.deepEqual(upward, [])
  assert.ok(files.length > folders.length && folders.length > 10)
})

it('source folders import from the client only what its package exports', () => {
  const found = files
    .filter((path) => !path.startsWith('client/'))
    .flatMap((path) =>
      importsOf(path)
        .filter((target) => target.startsWith('client/'))
        .map((target) => [path, target] as const),
    )
  const exported = new Set(['client/index.ts', 'client/client.d.ts'])
  assert.deepEqual(
    found.filter(([, target]) => !exported.has(target)),
    [],
  )
  assert.ok(found.length > 5)
})
