import { parseConnectionString } from '../../lib/connection-string.ts'
import { DATA_FILES } from '../../lib/data-files.ts'
import { UrlFile } from '../../lib/url-file.ts'

/**
 * The file in which a node or a local cluster of nodes publishes the URL of its embedded Postgres, so that commands can connect to it.
 * Only the file's owner can read the file, because the URL contains the password.
 */
export const connectionFile = new UrlFile(DATA_FILES.databaseUrl.name, parseConnectionString, { mode: 0o600 })
