import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { isErr } from '../../../../src/lib/result.ts'
import type { VersionId } from '../../../../src/protocol/members/network-version.ts'
import { buildPinnedChain } from '../../../../src/protocol/members/pinned-chain.ts'
import { testCurve } from '../../../helpers/protocol/statements.ts'

interface Vectors {
  readonly ids: Readonly<Record<string, VersionId>>
  readonly versions: Readonly<Record<string, unknown>>
  readonly cases: readonly {
    readonly name: string
    readonly pin: string
    readonly versions: readonly string[]
    /** Verified before. */
    readonly known?: readonly string[]
    readonly numbers?: readonly number[]
    /** Versions that contradict each other. */
    readonly contradiction?: readonly string[]
  }[]
}

const vectors = JSON.parse(readFileSync(new URL('../../../vectors/versions.json', import.meta.url), 'utf8')) as Vectors

function getVectorId(name: string): VersionId {
  return vectors.ids[name] ?? assert.fail(name)
}

function getVectorVersions(names: readonly string[]): readonly unknown[] {
  return names.map((name) => vectors.versions[name] ?? assert.fail(name))
}

function getVersionNumbers(chain: ReturnType<typeof buildPinnedChain>): readonly number[] {
  return isErr(chain) ? [] : chain.map(({ version }) => version.number)
}

describe('test vectors for chains that follow from a pinned version', () => {
  for (const { name, pin, versions, known = [], numbers = [], contradiction } of vectors.cases) {
    test(name, () => {
      const before = buildPinnedChain(testCurve, getVectorVersions(known), getVectorId(pin))
      const chain = buildPinnedChain(
        testCurve,
        getVectorVersions(versions),
        getVectorId(pin),
        isErr(before) ? [] : before,
      )
      assert.deepEqual(getVersionNumbers(chain), numbers)
      const rivals = isErr(chain) ? chain.rivals : undefined
      assert.deepEqual(rivals?.map(({ id }) => id).toSorted(), contradiction?.map(getVectorId).toSorted())
    })
  }
})

test('a contradiction reports who signed each version, and what to do', () => {
  const chain = buildPinnedChain(
    testCurve,
    getVectorVersions(['first', 'second', 'another second one']),
    getVectorId('first'),
  )
  const signers = '0x1d44[0-9a-f]{36} "lagos", 0x5f56[0-9a-f]{36}, 0xf834[0-9a-f]{36}'
  const words = `${getVectorId('second')}, signed by ${signers}; and ${getVectorId('another second one')}, signed by ${signers}: .*Get the fingerprint of a newer version .* and pin`
  assert.match(isErr(chain) ? chain.error : '', new RegExp(words))
})

test('items that are not versions are ignored', () => {
  const { first, second } = vectors.versions
  const items = [null, 7, {}, { version: null }, { ...(second as object), signatures: 7 }, first]
  assert.deepEqual(getVersionNumbers(buildPinnedChain(testCurve, items, getVectorId('first'))), [1])
})
