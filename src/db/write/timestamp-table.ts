import type { VerifiedTimestamp, TimestampTable } from '../../agreements/days/day-timestamper.ts'
import { READ_TIMESTAMPED_DAYS } from './day-sql.ts'
import type { NetworkDatabase } from './network-database.ts'

/** Stores the timestamps of signed days in the table `day_stamps`. */
export class PostgresTimestampTable implements TimestampTable {
  readonly #database: NetworkDatabase

  constructor(database: NetworkDatabase) {
    this.#database = database
  }

  readTimestampedDays(): ReturnType<TimestampTable['readTimestampedDays']> {
    return this.#database.queryNetwork(READ_TIMESTAMPED_DAYS, [])
  }

  async saveTimestamp({ day, text, token, timeMs }: VerifiedTimestamp): Promise<void> {
    const insert = `-- name: insert_stamp
      INSERT INTO public.day_stamps (network, day, signed, token, stamped_time)
      VALUES ($1, $2, $3, decode($4, 'base64'), to_timestamp($5::float8 / 1000))
      ON CONFLICT DO NOTHING`
    await this.#database.queryNetwork(insert, [day, text, token, timeMs])
  }
}
