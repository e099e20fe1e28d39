import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DayFiles } from '../../../src/client/day-files.ts'
import { parseSettings } from '../../../src/client/settings.ts'
import { VerifiedRecords } from '../../../src/client/verified-records.ts'
import { createTrust, toDayRules, trustVersions } from '../../../src/protocol/trust/trust.ts'
import {
  FEED,
  INDEX_SETTINGS,
  createClose,
  proveByRecord,
  toSignedRecord,
} from '../../helpers/protocol/forged-records.ts'
import { HISTORIES, OLD_DAY } from '../../helpers/protocol/member-histories.ts'

it("a record conflicts with another signed record of its day in an index, even if that one hasn't been read", () => {
  const { versions, old } = HISTORIES['one member of four was replaced']
  const real = proveByRecord(createClose(OLD_DAY, '3000'), { signers: old.keys, recordDay: OLD_DAY })
  const rival = proveByRecord(createClose(OLD_DAY, '9999'), { signers: old.keys, recordDay: OLD_DAY })
  const settings = parseSettings(FEED.pair, { nodes: ['http://node'], pin: versions[1].id })
  const records = new VerifiedRecords(toDayRules(createTrust(trustVersions(versions)).at, INDEX_SETTINGS), [])
  records.addIndex(new DayFiles('http://node/', real.index, settings))

  const signed = records.addSigned(toSignedRecord(rival.day)) ?? assert.fail()
  const listed = { record: signed.record, historyPath: [], signedBy: 0 }
  assert.throws(() => records.addListed(listed, signed), { name: 'PriceError', code: 'invalid' })
})
