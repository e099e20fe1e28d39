import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { isNotAProofError } from '../../../../src/addons/receipts/proof-file-error.ts'
import { check, getVerdict } from '../../../helpers/addons/receipts/check-files.ts'
import { getSampleFile } from '../../../helpers/addons/receipts/price-files.ts'

const receipt = getSampleFile('price')

/** What is said of a file without a price. */
async function getMessage(content: Uint8Array | string): Promise<string> {
  try {
    await check(content)
  } catch (error) {
    if (isNotAProofError(error)) return error.message
    throw error
  }
  return assert.fail('it has a price')
}

describe('a file without a price', () => {
  it('is identified, with advice on what to do', async () => {
    const office = Buffer.concat([Buffer.from('PK\x03\x04'), Buffer.alloc(26), Buffer.from('[Content_Types].xml')])
    const files: readonly (readonly [Uint8Array | string, RegExp])[] = [
      ['', /empty: download/],
      ['%PDF-1.7\n', /PDF.* \.html$/],
      [Buffer.from('\x89PNG\r\n\x1a\n', 'latin1'), /picture.* \.html$/],
      [Buffer.from('\xff\xd8\xff\xe0\0\x10JFIF', 'latin1'), /picture/],
      [office, /table.*-proof\.html$/],
      ['Date;Amount;Value\n2026-01-05;1,5;4500\n', /table/],
      [gzipSync(receipt), /compressed: unpack/],
      ['From: <Saved by Blink>\nSubject: ETH\nMIME-Version: 1.0\nContent-Type: multipart/related;\n', /web archive/],
      ['Return-Path: <a@b>\nReceived: from x\n by y\nSubject: Receipt\n\nHello', /email/],
      [receipt.slice(0, 300), /incomplete: download/],
      ['<!doctype html><html><body>Invoice</body></html>', /another web page/],
      ['{"pair":"ETH-USD","close":"3021.455"}', /no signatures/],
      ['{"id":"0x12', /incomplete or corrupt/],
      ['Hello', /neither/],
      [Buffer.from([1, 0, 2, 0, 0]), /neither/],
    ]
    for (const [content, expected] of files) assert.match(await getMessage(content), expected)
  })

  it('is not reported as changed if it is truncated', async () => {
    for (const end of [3_000, receipt.indexOf('id="proposer"'), receipt.length - 200]) {
      assert.match(await getVerdict(receipt.slice(0, end)), /incomplete: download/)
    }
  })
})
