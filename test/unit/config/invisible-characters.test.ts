import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseParameters } from '../../../src/api/parameters.ts'
import { parseSettings } from '../../../src/client/settings.ts'
import { requireConfig } from '../../../src/config/config.ts'
import { normalizeValues } from '../../../src/config/environment.ts'
import { stripInvisible } from '../../../src/lib/text.ts'
import { createFileReader } from '../../helpers/cli/config-files.ts'

const CHARACTERS = {
  'zero-width space': '\u200b',
  'byte-order mark': '\ufeff',
  'soft hyphen': '\u00ad',
  'word joiner': '\u2060',
  'direction mark': '\u200e',
  'direction override': '\u202e',
}
const ADDRESS = '0x00000000000000000000000000000000000000aa'
const VALUES = {
  GP_SIGNERS: ADDRESS,
  GP_PRIVATEKEY: `0x${'1'.repeat(64)}`,
  GP_BOOTSTRAPADDR: '/ip4/192.0.2.7/tcp/8000',
  GP_PRICEURL: 'http://127.0.0.1:8090/',
  GP_DATABASEURL: 'postgres://user:secret@127.0.0.1/prices',
  GP_PAIRS: 'BTC-USD,ETH-USD',
  GP_FETCHPRICEINTERVAL: '60',
}

/** Puts a character before, into and after a text. */
const insertEverywhere = (text: string, character: string): string =>
  `${character}${text.slice(0, 5)}${character}${text.slice(5)}${character}`

describe('an invisible character in pasted text', () => {
  for (const [name, character] of Object.entries(CHARACTERS)) {
    it(`has no effect in variables and files: ${name}`, () => {
      const pasted = Object.entries(VALUES).map(
        ([variable, value]) => [variable, insertEverywhere(value, character)] as const,
      )
      const env = normalizeValues(Object.fromEntries(pasted), assert.fail)
      assert.deepEqual(env, VALUES)
      const files = createFileReader({ 'signers.txt': `# ours\n${insertEverywhere(ADDRESS, character)}\n` })
      const { settings } = requireConfig({ GP_SIGNERS: '@signers.txt', GP_MINIMUMSIGNERCOUNT: '1' }, files)
      assert.deepEqual(
        settings.signers.entries.map(({ address }) => address),
        [ADDRESS],
      )
    })
  }

  it('has no effect in requests', () => {
    assert.equal(parseParameters({ pair: 'ETH-\u200bUSD' }, ['pair']).pair, 'ETH-USD')
  })

  it("is made visible in the client's errors", () => {
    const options = { nodes: ['http://127.0.0.1'], signers: [`${ADDRESS}\u200b`] }
    assert.throws(() => parseSettings('ETH-USD', options), /aa\\u200b"/)
  })

  it('is kept in non-ASCII text, where it can be meaningful', () => {
    for (const text of ['می\u200cخواهم', '👩\u200d🚀', 'prix\u00a0élevé']) assert.equal(stripInvisible(text), text)
    assert.equal(stripInvisible('a\u00a0b'), 'a b')
  })
})
