import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { check, edit, readVector } from '../../../helpers/addons/receipts/check-files.ts'

const SERVERS = {
  'a bare line break': { limit: 990, end: '', start: '' },
  Sendmail: { limit: 990, end: '!', start: ' ' },
  Postfix: { limit: 998, end: '', start: ' ' },
}

/** Wraps a file as a mail server does, which counts bytes and not characters. */
function wrap(html: string, { limit, end, start } = SERVERS.Sendmail) {
  const lines = []
  for (let line of Buffer.from(html).toString('latin1').split('\n')) {
    while (line.length > limit) {
      lines.push(line.slice(0, limit - end.length) + end)
      line = start + line.slice(limit - end.length)
    }
    lines.push(line)
  }
  return Buffer.from(lines.join('\r\n'), 'latin1')
}

/** Indents the line that contains `text`, so that a bare line break falls `offset` bytes into that text. */
function breakInside(html: string, text: string, offset: number) {
  const index = html.indexOf(text)
  assert.notEqual(index, -1)
  const lineStart = html.lastIndexOf('\n', index) + 1
  const padding = ' '.repeat(990 - offset - Buffer.byteLength(html.slice(lineStart, index)))
  return wrap(html.slice(0, lineStart) + padding + html.slice(lineStart), SERVERS['a bare line break'])
}

describe('a proof file whose lines were wrapped', () => {
  const receipt = readVector('format-1', 'price-with-names')
  const files = {
    'a receipt': receipt,
    'daily closes': readVector('format-1', 'closes'),
    'a receipt of an earlier release': readVector('files', '5586858-price'),
  }

  for (const [fileName, html] of Object.entries(files)) {
    for (const [serverName, server] of Object.entries(SERVERS)) {
      it(`is reported as damaged in transit: ${fileName}, ${serverName}`, async () => {
        assert.partialDeepStrictEqual(await check(wrap(html, server)), {
          status: 'not-proven',
          difference: { kind: 'wrapped-lines' },
        })
      })
    }
  }

  it('is invalid if it was also changed', async () => {
    const changedPage = edit(receipt, /(?<start>data-fact="price"[^>]*>)\d/, '$<start>9')
    assert.partialDeepStrictEqual(await check(wrap(changedPage)), { status: 'invalid', code: 'changed-fact' })
    const changedData = edit(receipt, /"price":"\d/, '"price":"9')
    assert.equal((await check(wrap(changedData))).status, 'invalid')
  })

  it('is not valid if a line break changes what a browser displays', async () => {
    const { status } = await check(breakInside(readVector('format-1', 'price'), '<p class="printed">', 13))
    assert.equal(status, 'not-proven')
  })

  it('is reported as damaged in transit if a character was split', async () => {
    assert.partialDeepStrictEqual(await check(breakInside(receipt, 'ü', 1)), { difference: { kind: 'wrapped-lines' } })
  })

  it('is invalid if it was changed and a character was split', async () => {
    const changedPage = edit(receipt, /(?<start>data-fact="price"[^>]*>)\d/, '$<start>9')
    const result = await check(breakInside(changedPage, 'ü', 1))
    assert.partialDeepStrictEqual(result, { status: 'invalid', code: 'changed-fact' })
  })
})
