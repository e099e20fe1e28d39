import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ArchiveVerifier } from '../../../../src/addons/archive/archive.ts'
import { isInvalidData } from '../../../../src/lib/errors.ts'
import type { ListedRound } from '../../../../src/protocol/days/verify-day.ts'
import type { PriceStatement, Round } from '../../../../src/protocol/statement.ts'
import { trustVersions } from '../../../../src/protocol/trust/trust.ts'
import { toPriceTypedData } from '../../../../src/protocol/typed-data.ts'
import { FEED, createClose } from '../../../helpers/protocol/forged-records.ts'
import { HISTORIES, NEW_DAY, OLD_DAY } from '../../../helpers/protocol/member-histories.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, digest } from '../../../helpers/protocol/statements.ts'

const { versions } = HISTORIES['one member of four was replaced']
const close = createClose(OLD_DAY, '3000').statement
const laterClose = createClose(NEW_DAY, '9999').statement

function toListedRound(statement: PriceStatement): ListedRound {
  return { round: statement.round, ids: [digest(statement)], price: toPriceTypedData(statement).message }
}

/** Verifies a file of the old day, whose first round is in order. */
function verifyWithSecondRound(second: ListedRound): Promise<unknown> {
  const first = { ...close, round: (close.round - 1) as Round, observedAt: close.observedAt - INTERVAL_MS }
  const rounds = [toListedRound(first), second]
  const { record } = signDay(
    OLD_DAY,
    rounds.map(({ round, ids }) => ({ pair: FEED.pair, round, ids })),
    { signers: [] },
  )
  const verifier = new ArchiveVerifier(FEED.network, trustVersions(versions))
  return verifier.verifyDayFile(FEED.pair, OLD_DAY, JSON.stringify({ record, pairPath: [], rounds }))
}

describe("a day's file in an archive", () => {
  it('can contain the last round of its day', async () => {
    await assert.doesNotReject(verifyWithSecondRound(toListedRound(close)))
  })

  const forgedRounds: Readonly<Record<string, ListedRound>> = {
    "a later day's price": toListedRound(laterClose),
    "a later day's price under one of its own round numbers": toListedRound({ ...laterClose, round: close.round }),
    'an empty round of the next day': { round: (close.round + 1) as Round, ids: [], price: null },
  }
  for (const [name, round] of Object.entries(forgedRounds)) {
    it(`can't contain ${name}`, async () => {
      await assert.rejects(verifyWithSecondRound(round), isInvalidData)
    })
  }
})
