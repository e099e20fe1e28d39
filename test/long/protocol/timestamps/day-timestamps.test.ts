import assert from 'node:assert/strict'
import { readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { type Round, listSignatures } from '../../../../src/protocol/statement.ts'
import { openPriceReader } from '../../../helpers/db/price-tables.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { alice, bob, dave } from '../../../helpers/protocol/statements.ts'
import { WITHOUT_OPENSSL } from '../../../helpers/protocol/timestamp-authority.ts'
import {
  EXISTED,
  FIRST,
  SETTINGS,
  SIGNERS,
  createTestAuthority,
  getDayName,
  parseJsonLines,
  startPast,
} from '../../../helpers/protocol/timestamped-days.ts'

describe('timestamps', { skip: WITHOUT_OPENSSL }, () => {
  it('are not accepted with too few signatures, with unknown signers, or for another record', async (t) => {
    const authority = await createTestAuthority(t)
    for (const [stampedSigners, reason] of [
      [[alice], /the timestamped record is signed by 1 trusted signer, but needs 3: the others may have joined later$/],
      [[alice, bob, dave], /2 trusted signers, .* may have left/],
    ] as const) {
      const { prove, verify } = await startPast(t, authority, { stamped: [13], stampedSigners })
      const [{ valid, stamps }] = parseJsonLines((await verify(await prove(13), '--json')).stdout)
      assert.deepEqual([valid, stamps[0].stamp], [true, null])
      assert.match(stamps[0].fault, reason)
    }
    const { prove, verify } = await startPast(t, authority, { stamped: [12, 13] })
    const file = await prove(13)
    const [proof, other] = await Promise.all(
      [file, await prove(12)].map(async (path) => JSON.parse(await readFile(path, 'utf8'))),
    )
    const { stamp } = proof.signedDay
    for (const wrong of [
      other.signedDay.stamp,
      { ...stamp, token: other.signedDay.stamp.token },
      { ...stamp, token: '%' },
      1,
    ]) {
      await writeFile(file, JSON.stringify({ ...proof, signedDay: { ...proof.signedDay, stamp: wrong } }))
      const { exitCode: code, stdout } = await verify(file)
      assert.deepEqual([code, EXISTED.test(stdout), /was not accepted/.test(stdout)], [0, false, true], stdout)
    }
  })

  it("by signers that the reader doesn't know are not corrupt, unless they belong to another record", async (t) => {
    const authority = await createTestAuthority(t)
    const few = await startPast(t, authority, { stampedSigners: [alice, bob] })
    assert.equal((await few.publish()).exitCode, 0)
    const { exitCode: code, stdout } = await few.verify('archive')
    assert.deepEqual([code, /: valid: /.test(stdout), /may have joined/.test(stdout)], [0, true, true])
    const { stderr } = await few.verify(await few.prove(13), '--stamps', 'archive')
    assert.match(
      stderr,
      /^archive: no valid timestamp for .* and 4 more: the timestamped record is signed by 2 trusted signers.*\n.*NOT compared.*\n$/,
    )

    const { table, publish, archive } = await startPast(t, authority, { stamped: [12] })
    const day = (FIRST + 13) as DayNumber
    const { record, signatures } = signDay(day, [{ pair: 'ETH-USD', round: 1 as Round, ids: [] }], { signers: [dave] })
    const foreign = authority.stampText(JSON.stringify({ record, signatures: listSignatures(signatures) }))
    await table.saveTimestamp({ ...foreign, day, timeMs: Date.now() })
    const published = await publish()
    assert.deepEqual([published.exitCode, /it belongs to another record/.test(published.stderr)], [1, true])
    assert.deepEqual(await readdir(join(archive, 'v1/stamps')), [`${getDayName(12)}.json`, `${getDayName(12)}.tsr`])
  })

  it('in a proof of payments are the earliest ones that any node has', async (t) => {
    const authority = await createTestAuthority(t)
    const [late, early] = [
      await startPast(t, authority, { stamped: [13] }),
      await startPast(t, authority, { stamped: [9] }),
    ]
    await writeFile(join(late.cwd, 'paid.csv'), `Time,Amount\n${getDayName(1)}T23:55:00Z,1 ETH\n`)
    const urls = [late, early].map(({ api }) => api.server.url)
    const valued = await late.run('value', 'paid.csv', '--url', ...urls, '--network', SETTINGS.network, ...SIGNERS)
    assert.equal(valued.exitCode, 0, valued.stderr)
    const html = await readFile(join(late.cwd, 'paid-proof.html'), 'utf8')
    const has = async ({ database }: typeof late, index: number): Promise<boolean> =>
      html.includes((await openPriceReader(database).timestamps.read((FIRST + index) as DayNumber))?.token ?? '-')
    assert.deepEqual([await has(late, 13), await has(early, 9)], [false, true])
  })
})
