import assert from 'node:assert/strict'
import { truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { describe, it } from 'node:test'
import { TextFileError, decodeText } from '../../../src/lib/decode-text.ts'
import { readTextFile, readTextStream } from '../../../src/lib/files.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const TEXT = 'GP_NETWORK=zürich\n0xaa\n'

const encodeUtf16Le = (text: string): Buffer => Buffer.from(text, 'utf16le')
const encodeUtf16Be = (text: string): Buffer => encodeUtf16Le(text).swap16()

function getErrorReason(bytes: Uint8Array): string {
  try {
    decodeText(bytes, 'list.txt')
  } catch (error) {
    assert.ok(error instanceof TextFileError)
    assert.match(error.message, /^list\.txt /)
    return error.reason
  }
  return 'none'
}

describe('text decoding', () => {
  for (const [title, bytes] of [
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte-order mark (Notepad)', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16LE with a byte-order mark (PowerShell)', encodeUtf16Le(`\uFEFF${TEXT}`)],
    ['UTF-16BE with a byte-order mark', encodeUtf16Be(`\uFEFF${TEXT}`)],
    ['UTF-8 with CRLF line endings', Buffer.from(TEXT.replaceAll('\n', '\r\n'))],
    ['UTF-8 with CR line endings', Buffer.from(TEXT.replaceAll('\n', '\r'))],
    ['concatenated files with byte-order marks', Buffer.from(TEXT.replaceAll(/^(?=.)/gm, '\uFEFF'))],
  ] as const) {
    it(`decodes ${title}`, () => {
      assert.equal(decodeText(bytes, 'x'), TEXT)
    })
  }

  for (const [title, bytes, encoding] of [
    ['UTF-16LE without a byte-order mark', encodeUtf16Le(TEXT), 'UTF-16'],
    ['UTF-16BE without a byte-order mark', encodeUtf16Be(TEXT), 'UTF-16'],
    ['Windows-1252', Buffer.from(TEXT, 'latin1'), 'Windows-1252'],
    ['binary data', Buffer.from([1, 0, 0, 0, 200]), undefined],
    ['UTF-16 with an incomplete character', encodeUtf16Le(`\uFEFF${TEXT}`).subarray(0, -1), 'UTF-16LE'],
  ] as const) {
    it(`rejects ${title}, and reports the encoding`, () => {
      assert.equal(/ (UTF-16(?:LE)?|Windows-\d+)\b/.exec(getErrorReason(bytes))?.[1], encoding)
    })
  }

  it('provides the partially decoded text if the file is not valid UTF-8', () => {
    assert.throws(() => decodeText(Buffer.from(TEXT, 'latin1'), 'x'), { partialText: TEXT.replace('ü', '\uFFFD') })
  })

  it('rejects devices and files larger than 16 MB', async (test) => {
    const large = join(await temporaryDirectory(test), 'large')
    await writeFile(large, '')
    await truncate(large, 2 ** 40)
    assert.throws(() => readTextFile(large), { reason: / 16 MB/ })
    if (process.platform === 'win32') return
    assert.throws(() => readTextFile('/dev/zero'), { reason: /device/ })
    assert.equal(readTextFile('/dev/null'), '')
  })

  it('decodes text from a stream', async () => {
    const bytes = encodeUtf16Le(`\uFEFF${TEXT}`)
    const stream = Readable.from([bytes.subarray(0, 3), bytes.subarray(3)])
    assert.equal(await readTextStream(stream, 'standard input'), TEXT)
  })

  it('rejects a stream longer than 16 MB', async () => {
    const endless = Readable.from(
      (function* () {
        for (;;) yield Buffer.alloc(2 ** 20, 'a')
      })(),
    )
    await assert.rejects(readTextStream(endless, 'standard input'), { message: /^standard input .* 16 MB/ })
  })
})
