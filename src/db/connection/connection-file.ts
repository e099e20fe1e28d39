import { parseConnectionString } from '../../lib/connection-string.ts'
import { UrlFile } from '../../lib/url-file.ts'

/**
 * The file in which a node or a local cluster of nodes publishes the URL of its embedded Postgres, so that commands can connect to it.
 * Only the file's owner can read the file, because the URL contains the password.
 */
export const connectionFile = new UrlFile('connection.json', parseConnectionString, { mode: 0o600 })
