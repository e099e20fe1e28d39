import type { ListedDays } from '../../../src/protocol/days/verify-day.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import { getMedianId } from '../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { toPriceTypedData } from '../../../src/protocol/typed-data.ts'
import { type ProvingDay, proveDay, createProvingDay } from '../../../src/db/read/day-proofs.ts'
import { computePairPath } from '../protocol/pair-path.ts'

/**
 * Returns the response of `/v1/rounds/signed` for ETH-USD on some days.
 *
 * @param all - the network's signed days, in ascending order
 */
export function listSignedDays(
  days: readonly StoredDay[],
  { all, rows }: { readonly all: readonly StoredDay[]; readonly rows: readonly Attestation[] },
): Pick<ListedDays, 'days' | 'signed'> {
  const statements = new Map(rows.map(({ id, statement }) => [id, statement]))
  const proving = new Map<StoredDay, ProvingDay>()
  const listed = days.map((day) => {
    const by = all.findLast(({ historyDays }) => historyDays.includes(day.record.day)) ?? day
    const history = all.filter(({ record }) => by.historyDays.includes(record.day)).map(({ id }) => id)
    const known = proving.get(by) ?? createProvingDay(by, history)
    proving.set(by, known)
    const { record, historyPath } = proveDay(day.record, known)
    const rounds = day.rounds.map(({ round, ids }) => {
      const id = getMedianId(ids)
      const statement = id && statements.get(id)
      if (!statement) return { round, ids, price: null }
      const { price, observedAt, source, proposer } = toPriceTypedData(statement).message
      return { round, ids, price: { price, observedAt, source, proposer } }
    })
    const path = computePairPath(day.rounds, 'ETH-USD').map(toHex)
    return { record, historyPath, signedBy: [...proving.keys()].indexOf(by), pairPath: path, rounds }
  })
  return { days: listed, signed: Array.from(proving.values(), ({ signed }) => signed) }
}
