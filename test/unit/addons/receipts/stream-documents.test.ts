import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { describe, it } from 'node:test'
import { readDocuments } from '../../../../src/addons/receipts/other-files.ts'
import { streamDocuments } from '../../../../src/addons/receipts/stream-documents.ts'
import { FileTooLargeError } from '../../../../src/lib/decode-text.ts'

const LIMIT_BYTES = 256
const LINE = '{"name":"Zoë 🙂"}'
const NOT_A_PROOF = { code: 'not-a-proof' }

const toUtf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le')
const ENCODERS: readonly ((text: string) => Buffer)[] = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(`\uFEFF${text}`),
  toUtf16,
  (text) => toUtf16(text).swap16(),
]

/** Each byte is a chunk, so that every character and line ending is cut apart. */
async function readTexts(content: Buffer | string): Promise<readonly string[]> {
  const chunks = Readable.from(Array.from(Buffer.from(content), (byte) => Uint8Array.of(byte)))
  const texts: string[] = []
  for await (const { text } of streamDocuments(chunks, 'file', LIMIT_BYTES / 2 ** 20)) texts.push(text)
  return texts
}

describe('streamDocuments', () => {
  it('yields the same documents as reading the whole file', async () => {
    const texts = [
      '',
      `${LINE}\n`,
      `${LINE}\n${LINE}`,
      `\r\n ${LINE}\r\n\r\n\uFEFF${LINE}\r${LINE}\t\r\n`,
      '{"a":{"b":1}\n}\n',
      `[\n${LINE},\n${LINE}\n]`,
      `<html>\n${LINE}\n${LINE}\n</html>`,
    ]
    for (const bytes of texts.flatMap((text) => ENCODERS.map((encode) => encode(text)))) {
      assert.deepEqual(await readTexts(bytes), readDocuments(bytes))
    }
  })

  it('applies the size limit to each document', async () => {
    const longestLine = `{${'a'.repeat(LIMIT_BYTES - 2)}}`
    const lines = [longestLine, longestLine, longestLine]
    assert.deepEqual(await readTexts(lines.join('\n')), lines)

    const tooLarge = [
      `${LINE}\n${LINE}\n{${longestLine}}\n${LINE}`,
      `{\n${'"a":1,\n'.repeat(LIMIT_BYTES / 4)}}`,
      `${LINE}${'\n'.repeat(2 * LIMIT_BYTES)}${LINE}`,
    ]
    for (const text of tooLarge) await assert.rejects(readTexts(text), FileTooLargeError)
  })

  it('refuses a later line that is not a whole JSON object', async () => {
    const page = '{<script type="application/json" id="file-info">}'
    for (const line of [LINE.slice(0, -1), `${LINE.slice(1)}\n${LINE}`, '{\0}', page]) {
      await assert.rejects(readTexts(`${LINE}\n${LINE}\n${line}`), NOT_A_PROOF)
    }
  })

  it('refuses lines that pass for a picture, or conceal a PDF', async () => {
    await assert.rejects(readTexts(`{"abftyphei":1}\n${LINE}`), NOT_A_PROOF)
    const concealed = Buffer.from('%PDF').toString('utf16le')
    await assert.rejects(readTexts(toUtf16(`${LINE}\n${LINE}\n{"a":"${concealed}"}`)), NOT_A_PROOF)
  })
})
