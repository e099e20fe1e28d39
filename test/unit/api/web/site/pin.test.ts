import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readPin, withPin } from '../../../../../src/api/web/site/pin.ts'
import { isErr } from '../../../../../src/lib/result.ts'

const NODE = 'https://prices.example.org/eth/'
const PIN = `0x${'1a'.repeat(32)}`

describe("the pin in a page's address", () => {
  it('is found wherever a reader appends it, and moves to the query', () => {
    for (const [typed, tidy] of [
      [`?pin=${PIN}`, `?pin=${PIN}`],
      [`?PIN=${PIN.toUpperCase()}`, `?pin=${PIN}`],
      [`#price?pin=${PIN}`, `?pin=${PIN}#price`],
      [`#pin=${PIN}`, `?pin=${PIN}`],
      [`#network#${PIN}`, `?pin=${PIN}#network`],
      [`?pair=ETH-USD?pin=${PIN}`, `?pair=ETH-USD&pin=${PIN}`],
      [`?pin=${PIN}&at=14:05Z#price?pin=${PIN}`, `?at=14:05Z&pin=${PIN}#price`],
      [`peer#${PIN}`, `peer?pin=${PIN}`],
      [`docs#/Prices/rounds?pin=${PIN}`, `docs?pin=${PIN}#/Prices/rounds`],
    ]) {
      const href = `${NODE}${typed}`
      assert.equal(readPin(href), PIN, typed)
      assert.equal(withPin(href, href), `${NODE}${tidy}`, typed)
    }
  })

  it('is absent from ordinary addresses, whose links stay as they are', () => {
    for (const typed of ['', '#', '#network', '?pair=ETH-USD&spin=1#price', 'docs#/Prices/rounds', 'peer']) {
      assert.equal(readPin(`${NODE}${typed}`), null, typed)
      assert.equal(withPin('check', `${NODE}${typed}`), 'check')
    }
  })

  it('is an error if it is malformed, also after following a link', () => {
    const texts = ['', '0x', PIN.slice(0, -1), `${PIN}0`, `${PIN}.`, `${PIN}%20`, PIN.replace('a', 'g'), PIN.slice(2)]
    for (const href of texts.flatMap((text) => [`${NODE}?pin=${text}`, `${NODE}peer#${text}`])) {
      assert.ok(isErr(readPin(href)), href)
      assert.ok(isErr(readPin(withPin('./#network', href))), href)
    }
  })

  it('is an error if there are two different ones', () => {
    const href = `${NODE}?pin=${PIN}#price?pin=0x${'2b'.repeat(32)}`
    assert.ok(isErr(readPin(href)))
    assert.ok(isErr(readPin(withPin('check', href))))
  })
})
