import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { DAY_INDEX_PATH, VERSIONS_PATH } from '../../../../src/protocol/days/day-files.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { writeFiles } from '../../../helpers/db/verify/archive-files.ts'
import { createArchiveFiles, createSampleDays, serveFiles } from '../../../helpers/db/verify/sample-archive.ts'
import { alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

type Files = ReadonlyMap<string, string>

const FIRST = Math.floor(Date.now() / DAY_MS) - 3
const MEMBERS = [alice, bob, carol, dave]
const FIRST_VERSION = firstVersion(MEMBERS.map((signer) => [signer, '']))
const SECOND_VERSION = nextVersion(FIRST_VERSION, { quietPeriod: 10_000, firstRound: 10 }, MEMBERS)
const PIN = ['--pin', FIRST_VERSION.id]
const SIGNERS = ['--signers', MEMBERS.map(({ address }) => address).join(), '--threshold', '3']

/** Three days of two pairs, with two prices each. */
function createFiles(
  options: Partial<Parameters<typeof createSampleDays>[0]> = {},
  chain: VersionChain = [FIRST_VERSION, SECOND_VERSION],
): Files {
  const defaults = { first: FIRST, count: 3, pairs: ['ETH-EUR', 'ETH-USD'], signers: MEMBERS }
  const days = createSampleDays({ ...defaults, hasPair: (_pair, round) => round % 72 === 0, ...options })
  return createArchiveFiles(days, JSON.stringify(chain.map(toSignedVersionJson)))
}

const ARCHIVE = createFiles()

function withVersions(chain: VersionChain): Files {
  return new Map([...ARCHIVE, [VERSIONS_PATH, JSON.stringify(chain.map(toSignedVersionJson))]])
}

function withIndex(files: Files, change: object): Files {
  const index = JSON.parse(files.get(DAY_INDEX_PATH) ?? '')
  return new Map([...files, [DAY_INDEX_PATH, JSON.stringify({ ...index, ...change })]])
}

/** Updates an archive from a source, and returns the exit code and the paths of the files that differ from `expected` afterward. */
async function publish(t: TestContext, source: Files, flags: readonly string[], archive = ARCHIVE, expected = archive) {
  const directory = await temporaryDirectory(t)
  await writeFiles(directory, archive)
  const { url } = await serveFiles(t, source)
  const { exitCode } = await runCli(['publish', directory, '--url', url, ...flags], { directory })

  const differing: string[] = []
  for (const [path, text] of expected) {
    if ((await readFile(join(directory, path), 'utf8')) !== text) differing.push(path)
  }
  return [exitCode, differing]
}

describe('publishing to an existing archive', () => {
  it('keeps the member lists and signatures that the source omits', async (t) => {
    const unsignedFirst = { ...FIRST_VERSION, signatures: new Map() }
    assert.deepEqual(await publish(t, withVersions([]), SIGNERS), [0, []])
    assert.deepEqual(await publish(t, withVersions([FIRST_VERSION]), PIN), [0, []])
    assert.deepEqual(await publish(t, withVersions([unsignedFirst, SECOND_VERSION]), SIGNERS), [0, []])
  })

  it('keeps the start of a change if too few current members signed a repeat, unless the repeat is pinned', async (t) => {
    const signers = [alice, bob, carol]
    const original = nextVersion(FIRST_VERSION, { minimum: 4, firstRound: 10 }, signers)
    const repeat = nextVersion(FIRST_VERSION, { minimum: 4, firstRound: 20, number: 3 }, signers)
    const archive = withVersions([FIRST_VERSION, original])
    const source = withVersions([FIRST_VERSION, repeat])
    assert.deepEqual(await publish(t, source, PIN, archive), [0, []])
    assert.deepEqual(await publish(t, source, ['--pin', repeat.id], archive, source), [0, []])
  })

  it('keeps the recent days, signatures and pairs that the source omits', async (t) => {
    assert.deepEqual(await publish(t, createFiles({ unsigned: [FIRST + 1] }), PIN), [0, []])
    assert.deepEqual(await publish(t, createFiles({ signers: [alice, bob, carol] }), PIN), [0, []])
    assert.deepEqual(await publish(t, withIndex(ARCHIVE, { pairs: ['ETH-USD'] }), PIN), [0, []])
  })

  it('adds a new day from a source that is missing an earlier one', async (t) => {
    const source = createFiles({ unsigned: [FIRST] }, [FIRST_VERSION])
    assert.deepEqual(await publish(t, source, PIN, createFiles({ count: 2 }), ARCHIVE), [0, []])
  })

  it('changes nothing if the source has another member list', async (t) => {
    const rival = nextVersion(FIRST_VERSION, { minimum: 4, firstRound: 10 }, MEMBERS)
    assert.deepEqual(await publish(t, withVersions([FIRST_VERSION, rival]), PIN), [1, []])
  })

  it("changes nothing if the source omits the signatures that lead from the archive's member list to its own", async (t) => {
    const third = nextVersion(SECOND_VERSION, { quietPeriod: 20_000, firstRound: 20 }, MEMBERS)
    const source = withVersions([FIRST_VERSION, { ...SECOND_VERSION, signatures: new Map() }, third])
    assert.deepEqual(await publish(t, source, SIGNERS, withVersions([FIRST_VERSION])), [1, []])
  })

  it('repairs an index in which the day of a record is corrupt', async (t) => {
    const { signed } = JSON.parse(ARCHIVE.get(DAY_INDEX_PATH) ?? '')
    signed[1].record.day += 100
    assert.deepEqual(await publish(t, ARCHIVE, PIN, withIndex(ARCHIVE, { signed }), ARCHIVE), [0, []])
  })

  it("blames the directory, and not its member list, if it contains another network's days", async (t) => {
    const directory = await temporaryDirectory(t)
    const files = Array.from(ARCHIVE, ([path, text]) => {
      return [path, path === DAY_INDEX_PATH ? text.replaceAll('test-network', 'other') : text] as const
    })
    await writeFiles(directory, new Map(files))
    const rival = nextVersion(FIRST_VERSION, { minimum: 4, firstRound: 10 }, MEMBERS)
    const { url } = await serveFiles(t, withVersions([FIRST_VERSION, rival]))
    const { stderr } = await runCli(['publish', directory, '--url', url, ...PIN], { directory })
    assert.match(stderr, /choose another directory/)
  })

  it('changes nothing if the source hides that the signers of its newest day have left', async (t) => {
    const successors = [11, 12, 13].map(testSigner)
    const members = successors.map(({ address }) => ({ signer: address, name: '' }))
    const replaced = nextVersion(FIRST_VERSION, { members, firstRound: 10 }, MEMBERS)
    const archive = createFiles({ count: 2, signers: successors }, [FIRST_VERSION, replaced])
    assert.deepEqual(await publish(t, createFiles({}, [FIRST_VERSION]), PIN, archive), [1, []])
  })

  it('changes nothing if the source lists one of its records under another day', async (t) => {
    const options = { first: FIRST - 8, unsigned: [FIRST - 7] }
    const source = createFiles({ ...options, count: 11 })
    const { [FIRST - 8]: movedId, ...days } = JSON.parse(source.get(DAY_INDEX_PATH) ?? '').days
    const forged = withIndex(source, { days: { ...days, [FIRST - 7]: movedId } })
    assert.deepEqual(await publish(t, forged, PIN, createFiles({ ...options, count: 3 })), [1, []])
  })
})
