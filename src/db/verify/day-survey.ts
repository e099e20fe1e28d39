/** Finds the genuine rows that the record of a day would hide, only because of this node's list of signers or its quorum. */
import type { DaySurvey, RowGroup, RowStatus } from '../../agreements/days/held-days.ts'
import type { RoundRange } from '../../core/consensus/price-rows.ts'
import { type Attestation, getPriceKey } from '../../protocol/statement.ts'
import { type DayStatementSources, readGenuineRows, selectUndisputed } from './day-statements.ts'

/** Sorts the genuinely signed rows of a day by what its record would do to them. */
export async function surveyDay(sources: DayStatementSources, day: RoundRange): Promise<DaySurvey> {
  const groups = new Map<string, RowGroup>()
  let firstPricedRound = Infinity

  for await (const { valid, withoutQuorum } of readGenuineRows(sources, day)) {
    const counted = selectUndisputed(valid)
    const priceKeys = new Set(counted.map(({ statement }) => getPriceKey(statement)))
    for (const { statement } of counted) firstPricedRound = Math.min(firstPricedRound, statement.round)
    for (const row of valid) addToGroup(groups, row, 'valid')

    // A disputed row is left out under any settings.
    const undisputed = new Set(selectUndisputed([...valid, ...withoutQuorum]))
    for (const row of withoutQuorum) {
      const hasPrice = priceKeys.has(getPriceKey(row.statement))
      const status = undisputed.has(row) ? judgeRow(sources, row, { hasPrice, firstPricedRound }) : 'invalid'
      addToGroup(groups, row, status)
    }
  }
  return { groups: [...groups.values()], hasPrice: firstPricedRound < Infinity }
}

interface RowContext {
  /** Whether valid rows give the row's pair a price in its round. */
  readonly hasPrice: boolean
  /** The first round of the day that has a price, or Infinity. */
  readonly firstPricedRound: number
}

/** The rule is narrow, because anybody who can write to the table can insert rows that invented keys have signed. */
function judgeRow(
  { settings, rowRules }: DayStatementSources,
  { statement, signatures }: Attestation,
  { hasPrice, firstPricedRound }: RowContext,
): RowStatus {
  const rules = rowRules(statement)
  if (rules === undefined) return 'invalid'
  const { feed, signers, minimumSigners } = rules
  const haveMembersSignedRules = feed !== undefined
  if (haveMembersSignedRules) return 'invalid'

  const listedKeys = [...signatures.keys()].filter((key) => signers.entries.some(({ address }) => address === key))
  if (listedKeys.length >= minimumSigners) return 'holds'

  const wouldLeaveGap = !hasPrice && settings.at(statement.round).pairs.includes(statement.pair)
  if (!wouldLeaveGap) return 'invalid'
  if (listedKeys.length > 0) return 'holds'
  return statement.round < firstPricedRound ? 'holds-if-first' : 'invalid'
}

function addToGroup(groups: Map<string, RowGroup>, { statement, signatures }: Attestation, status: RowStatus): void {
  const signers = [...signatures.keys()].toSorted()
  const key = [status, statement.proposer, ...signers].join()
  const { first = statement, last = statement, rowCount = 0 } = groups.get(key) ?? {}
  groups.set(key, {
    status,
    signers,
    first: statement.round < first.round ? statement : first,
    last: statement.round > last.round ? statement : last,
    rowCount: rowCount + 1,
  })
}
