import { toPrivateKey } from '../../../src/core/keys/keystore.ts'
import { SecretValue } from '../../../src/lib/secrets/secret-value.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import { type DayNumber, type DayTiming, getFirstRoundOfDay } from '../../../src/protocol/days/day-record.ts'
import { fromHex } from '../../../src/protocol/hex.ts'
import { priceRow } from '../db/price-rows.ts'
import type { openPriceTable } from '../db/price-tables.ts'
import { signDay } from '../protocol/signed-days.ts'
import { type TestSigner, round } from '../protocol/statements.ts'
import type { ComposeClone } from './compose-clone.ts'

interface History extends DayTiming {
  /** In ascending order, and far enough apart that each day is an ancestor of the next. */
  readonly days: readonly number[]
}

/** Gives a cluster that has its keys and tables a past: signed days with one price each. */
export async function writeHistory(
  clone: ComposeClone,
  table: ReturnType<typeof openPriceTable>,
  options: History,
): Promise<void> {
  const { network, days } = options
  const signers = await readSigners(clone)
  const { address: proposer } = signers[0] as TestSigner
  const history: StoredDay[] = []
  for (const day of days) {
    const [from, before] = [getFirstRoundOfDay(day, options), getFirstRoundOfDay(day + 1, options)]
    const row = priceRow({ network, proposer, round: from, observedAt: day * DAY_MS }, signers)
    const rounds = Array.from({ length: before - from }, (_, index) => ({
      pair: 'ETH-USD',
      round: round(from + index),
      ids: index === 0 ? [row.attestation.id] : [],
    }))
    const signed = signDay(day as DayNumber, rounds, { network, signers, history })
    history.push(signed)
    await table.write([row])
    await table.days.saveDay(signed, { from, before })
  }
}

async function readSigners(clone: ComposeClone): Promise<TestSigner[]> {
  const output = await clone.run(`docker compose run --rm --no-deps -T --entrypoint sh keys -ec '
    for key in /data/node*/signing-key.json; do gossip-price keys export --raw --key-file "$key"; done'`)
  return output
    .trim()
    .split('\n')
    .map((key) => toPrivateKey(new SecretValue(fromHex(key))))
}
