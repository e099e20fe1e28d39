import { getErrorCode } from '../../lib/errors.ts'
import type { NetworkVersion, VersionId } from '../../protocol/members/network-version.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../protocol/members/version-json.ts'
import { SQL_STATE } from '../connection/sql-state.ts'
import type { NetworkDatabase } from './network-database.ts'
import { type VersionRow, decodeMemberNames, encodeMemberNames } from './stored-version.ts'

/** Stores a network's versions in the table `network_versions`. */
export class PostgresVersionTable {
  readonly #database: NetworkDatabase

  constructor(database: NetworkDatabase) {
    this.#database = database
  }

  /**
   * Stores any network versions that the database doesn't have yet. Readers need them to verify the rows. If a stored version has too
   * few signatures, a trigger adds the missing ones.
   */
  async saveVersions(chain: VersionChain): Promise<void> {
    try {
      await this.#insertVersions(chain, (version) => version)
    } catch (error) {
      if (getErrorCode((error as Error).cause) !== SQL_STATE.untranslatableCharacter) throw error
      await this.#insertVersions(chain, encodeMemberNames)
    }
  }

  async readVersionsExcept(ids: readonly VersionId[]): Promise<readonly VersionRow[]> {
    const select = `-- name: read_other_versions
      SELECT document AS version, signatures
      FROM public.network_versions
      WHERE network = $1 AND id <> ALL ($2::text[])`
    const rows = await this.#database.queryNetwork<VersionRow>(select, [ids])
    return rows.map(decodeMemberNames)
  }

  async #insertVersions(chain: VersionChain, toDocument: (version: NetworkVersion) => object): Promise<void> {
    const insert = `-- name: insert_versions
      INSERT INTO public.network_versions (id, network, number, parent, first_round, document, signatures)
      SELECT
        item ->> 'id',
        item #>> '{version,network}',
        (item #>> '{version,number}')::bigint,
        item #>> '{version,parent}',
        (item #>> '{version,firstRound}')::bigint,
        item -> 'version',
        item -> 'signatures'
      FROM jsonb_array_elements($1::jsonb) WITH ORDINALITY AS given (item, position)
      ORDER BY position
      ON CONFLICT DO NOTHING`
    const items = chain.map((signed) => {
      const { version, signatures } = toSignedVersionJson(signed)
      return { id: signed.id, version: toDocument(version), signatures }
    })
    await this.#database.query(insert, [JSON.stringify(items)])
  }
}
