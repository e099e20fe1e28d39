import { signedVersionJson } from '../../protocol/members/version-json.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'

/** Inserts the versions $1, the JSON of the HTTP API with their ids, that are not there yet. */
export const INSERT_VERSIONS = `-- name: insert_versions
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

export function versionParameters(chain: VersionChain): readonly unknown[] {
  return [JSON.stringify(chain.map((signed) => ({ id: signed.id, ...signedVersionJson(signed) })))]
}

/** Whether this role may read versions, and the tables have them. */
export const MAY_READ_VERSIONS = `
SELECT coalesce(has_table_privilege(to_regclass('public.network_versions'), 'SELECT'), false) AS may`

/** All versions of the network $1, as the HTTP API has them. */
export const READ_VERSIONS_OF_NETWORK = `-- name: read_versions
SELECT document AS version, signatures
FROM public.network_versions
WHERE network = $1
ORDER BY number`

/** All versions of the network that has the version $1, as the HTTP API has them. */
export const READ_VERSIONS = `
SELECT document AS version, signatures
FROM public.network_versions
WHERE network = (SELECT network FROM public.network_versions WHERE id = $1)
ORDER BY number`
