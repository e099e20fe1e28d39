import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseMonth } from '../../../../../src/addons/payments/cells/calendar-names.ts'
import { findTimeRemark } from '../../../../../src/addons/payments/cells/time-remarks.ts'
import { listShownText, readOutcomes, readTable } from '../../../../helpers/addons/payments/unread-text.ts'

const BERLIN = { timezone: 'Europe/Berlin' }

describe('a remark beside a time', () => {
  it('is any word that the parser passes over', () => {
    for (const [time, remark] of [
      ['14/12/2026 10:15 (annulé)', '(annulé)'],
      ['14/12/2026 10:15 (out)', '(out)'],
      ['14/12/2026 10:15 (Christmas)', '(Christmas)'],
      ['14/12/2026 10:15+01:00 (PST)', '(PST)'],
      ['14/12/2026 10:15 VOID', 'VOID'],
      ['14/12/2026 10:15 OUT', 'OUT'],
      ['14/12/2026 10:15 PM NO', 'NO'],
      ['OUT 14/12/2026', 'OUT'],
      ['OUT Dec 14 10:15:00 VOID 2026', 'OUT VOID'],
      ['Cancelled Dec 14, 2026', 'Cancelled'],
    ] as const) {
      assert.equal(findTimeRemark(time), remark)
    }
  })

  it('is no part of the notation', () => {
    const times = [
      '2026-12-14T10:15:00.123Z',
      '2026-12-14 10:15 UTC',
      'Monday, December 14th 2026 at 10:15 PM',
      'Dec 14, 2026 10:15AM CET',
      'Mo. 14.12.2026 10:15 Uhr',
      '14 DEC 2026 10:15 (CET)',
      '14 de diciembre de 2026',
      '2026年12月14日(月) 午前10時15分',
    ]
    assert.deepEqual(times.filter(findTimeRemark), [])
  })

  it('is shown from every column with times', async () => {
    const options = { ...BERLIN, time: 'Date', rule: 'close' } as const
    for (const [header, first, second, shown] of [
      ['Date', '@1', '14/12/2026 10:15 VOID', 'Date "14/12/2026 10:15 VOID"'],
      ['Date;Time', '13.12.2026;10:15', '14.12.2026;10:15 (Storno)', 'Time "10:15 (Storno)"'],
      ['Date;Time', '13.12.2026;10:15\n3;12.12.2026;10:15', '14.12.2026;stopped', 'Time "stopped"'],
      ['Date;Zone', '@1;UTC', '@2;stopped', 'Zone "stopped"'],
      ['Date;Paid on', '@1;@3', '@2;29/11/2026 09:00 (bounced)', 'Paid on "29/11/2026 09:00 (bounced)"'],
    ]) {
      assert.deepEqual(await listShownText(`ETH;${header}\n1;${first}\n2;${second}`, options), [shown])
    }
  })

  it('can be given a treatment', async () => {
    const table = 'Date;ETH\n13/12/2026 10:15;1\n14/12/2026 10:15 (annulé);2'
    assert.equal(await readOutcomes(table, { ...BERLIN, treat: ['date:# (annule)=skip'] }), '1, no-payment')
  })
})

const readWith = async (note: string) =>
  readOutcomes(`Date;ETH\n14/12/2026 10:15 (${note});1`, { ...BERLIN, showsText: false })

describe('a zone in brackets', () => {
  it("is refused if it contradicts the table's", async () => {
    for (const note of ['PST', 'UTC', 'UTC+2', '-08:00', 'Asia/Tokyo', 'Tokyo', 'Pacific Time', 'PST, late']) {
      assert.equal(await readWith(note), 'refused', note)
    }
    assert.equal(await readOutcomes('Date;Time;ETH\n14.12.2026;10:15 (PST);1', BERLIN), 'refused')
  })

  it('is accepted if it agrees, or is an ordinary word', async () => {
    for (const note of ['CET', 'UTC+1', 'Europe/Paris', 'Paris', 'Christmas', 'VOID', 'outcome open']) {
      assert.equal(await readWith(note), '1', note)
    }
  })
})

describe('a table without readable dates', () => {
  it('is refused with the cause', async () => {
    for (const table of ['Date;ETH\n46331,5;1\n46332;2', 'Nr;Date;ETH\n50000;46331.5;1']) {
      await assert.rejects(readTable(table), { message: /serial numbers, such as "46331.5"/ })
    }
    await assert.rejects(readTable('Date;ETH;Nr\nsoon;1;46331\nlater;2;46332'), { message: /no column contains dates/ })
    for (const table of ['Date;ETH', 'Sales\nDate;ETH\n;\n']) {
      await assert.rejects(readTable(table), { message: /no rows below its header/ })
    }
    const [file] = await readTable('Date;ETH\n@1;1\n@2;1.5\n46331;2')
    assert.match(file?.sheets[0]?.others[0]?.reason ?? '', /serial number/)
  })

  it('is refused with an example if brackets are the cause', async () => {
    for (const time of ['14/12/2026 10:15 [PST]', '14/12/2026 (PST)', '2026-12-14T10:15+01:00[Europe/Paris]']) {
      await assert.rejects(readTable(`Date;ETH\n${time};1\n${time};2`), ({ message }: Error) =>
        message.includes(`brackets, such as "${time}" in row 2`),
      )
    }
    for (const times of ['soon (1);1\nlater (2);2', '14/12/2026 10:15 (PST);1\nweek 1;2\nweek 2;3\nweek 3;4']) {
      await assert.rejects(readTable(`Date;ETH\n${times}`), { message: /no column contains dates/ })
    }
  })
})

describe('the name of a month', () => {
  it('is recognized by itself or by an unambiguous prefix', () => {
    const words = ['Jän', 'Mrz', 'März', 'févr.', 'sept', 'Okto', 'grudzień', 'jui', 'ma', 'void']
    assert.deepEqual(words.map(parseMonth), [1, 3, 3, 2, 9, 10, 12, 0, 0, 0])
  })
})
