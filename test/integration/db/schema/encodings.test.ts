import assert from 'node:assert/strict'
import { it } from 'node:test'
import { withRowReader } from '../../../../src/cli/connect/database.ts'
import { type DayNumber, getFirstRoundOfDay } from '../../../../src/protocol/days/day-record.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceReader, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, price } from '../../../helpers/protocol/statements.ts'
import { readRepositoryFile, listPackagedFiles } from '../../../helpers/documents.ts'

it('all SQL files are ASCII, which every database encoding can represent', () => {
  for (const folder of ['migrations', 'sql']) {
    for (const file of listPackagedFiles(folder)) {
      assert.doesNotMatch(readRepositoryFile(file), /\P{ASCII}/u, file)
    }
  }
})

for (const encoding of ['LATIN1', 'SQL_ASCII']) {
  it(`a ${encoding} database can be migrated, and stores prices, days and members with any name`, async (t) => {
    const database = await createTestDatabase(t, { encoding })
    const table = openPriceTable(database)
    const [row, conflictingRow] = [priceRow(), priceRow({ price: price('1') })]
    assert.deepEqual(getOutcomeKinds(await table.write([row]), [row]), ['written'])
    assert.deepEqual(getOutcomeKinds(await table.write([conflictingRow]), [conflictingRow]), ['slot-taken'])

    const day = (OBSERVED_AT / 86_400_000) as DayNumber
    const settings = { network: 'test-network', intervalMs: INTERVAL_MS }
    const rounds = { from: getFirstRoundOfDay(day, settings), before: getFirstRoundOfDay(day + 1, settings) }
    await table.days.saveDay(signDay(day, [{ pair: 'ETH-USD', round: rounds.from, ids: [row.attestation.id] }]), rounds)
    assert.equal((await table.days.readSignedDays()).length, 1)
    assert.equal((await table.readContents(rounds)).committed.size, 1)

    const version = firstVersion([
      [alice, 'Zürich'],
      [bob, '東京 100% 🗼'],
      [carol, '%41+b'],
    ])
    await table.versions.saveVersions([version])
    const expected = [toSignedVersionJson(version)]
    assert.deepEqual(await openPriceReader(database).listVersions(), expected)
    assert.deepEqual(await withRowReader(database.url, (reader) => reader.readVersions(version.id)), expected)
  })
}
