import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { describe, it } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { loadAssets } from '../../../../src/api/web/assets.ts'

const SOURCE = join(import.meta.dirname, '../../../../src')
const PAGE_FOLDERS = ['api/web', 'addons/*/page', 'addons/browser-peer']

const assets = new Map<string, { readonly type: string; readonly etag: string; readonly text: string }>()
for (const [path, { type, headers, body }] of await loadAssets()) {
  const text = String(headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body)
  assets.set(path, { type, etag: headers['etag'] ?? '', text })
}

/** Returns the name and content of each source file of the web pages with this extension. */
function readSources(extension: string): readonly (readonly [string, string])[] {
  const names = globSync(
    PAGE_FOLDERS.map((folder) => `${folder}/**/*${extension}`),
    { cwd: SOURCE },
  )
  assert.ok(names.length > 1, extension)
  return names.map((name) => [name, readFileSync(join(SOURCE, name), 'utf8')])
}

describe("the dashboard's static files", () => {
  it('include every file that they refer to', () => {
    const links = [...getAssetTexts('text/html'), ...getAssetTexts('text/css')].flatMap(([path, text]) =>
      Array.from(text.matchAll(/(?:src="|href="|url\(["']?)([^"'#)]+)/g), ([, name = '']) => ({ path, name })),
    )
    assert.ok(links.length > 5)
    for (const { path, name } of links) {
      const target = posix.resolve(posix.dirname(path), name)
      assert.ok(assets.has(target) || ['/check', '/docs', '/metrics'].includes(target), `${path} refers to ${name}`)
    }
  })

  it('use no root-relative URLs, since a proxy may serve them under a path prefix', () => {
    for (const [path, text] of [...getAssetTexts('text/html'), ...getAssetTexts('text/css')])
      assert.doesNotMatch(text, /(?:src|href)="\/|url\(['"]?\//, path)
    for (const [path, text] of readSources('.ts'))
      assert.doesNotMatch(text, /(?:fetch|EventSource|Worker|URL)\(['"`]\//, path)
  })

  it('contain no inline scripts or styles, which their content security policy forbids', () => {
    for (const [path, text] of getAssetTexts('text/html')) {
      assert.doesNotMatch(text, /<script(?![^>]* src=)/, path)
      assert.doesNotMatch(text, /<style|\sstyle=|\son[a-z]+=|javascript:/i, path)
    }
  })

  it('are small enough for slow connections', async () => {
    const { body, headers } = (await loadAssets()).get('/main.js') ?? assert.fail()
    assert.equal(headers['content-encoding'], 'gzip')
    assert.ok(body.length < 60_000, `${body.length} bytes`)
  })

  it('load nothing from other hosts', () => {
    for (const [path, text] of [...getAssetTexts('text/html'), ...getAssetTexts('text/css')])
      assert.doesNotMatch(text, /https?:|["'(]\/\//, path)
  })

  it('define every color once for both themes', () => {
    const sheets = readSources('.css')
    const coloured = sheets.filter(([, text]) => /#[0-9a-f]{3,8}\b/i.test(text)).map(([path]) => path)
    assert.deepEqual(coloured, ['api/web/page/common.css'])
    const [, style = ''] = sheets.find(([path]) => path === 'api/web/page/common.css') ?? []
    const set = [...style.matchAll(/(--[\w-]+): ([^;]*#[^;]*);/g)]
    assert.ok(set.length > 10)
    for (const [, name, value = ''] of set) assert.match(value, /^light-dark\(#\w+, #\w+\)$/, name)
    assert.equal(new Set(set.map(([, name]) => name)).size, set.length)
  })

  it('never insert data as HTML or evaluate it as code', () => {
    for (const [path, text] of readSources('.ts'))
      assert.doesNotMatch(
        text,
        /innerHTML|outerHTML =|insertAdjacentHTML|document\.write|\beval\b|new Function|createContextualFragment/,
        path,
      )
  })

  it('have an ETag that changes with their content', () => {
    const tags = new Set([...assets.values()].map(({ etag }) => etag))
    assert.equal(tags.size, new Set([...assets.values()].map(({ text }) => text)).size)
  })
})

function getAssetTexts(type: string): readonly (readonly [string, string])[] {
  const found = [...assets].filter(([, asset]) => asset.type.startsWith(type))
  assert.ok(found.length > 0, type)
  return found.map(([path, { text }]) => [path, text] as const)
}
