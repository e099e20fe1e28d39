import { parseConnectionString } from '../../lib/connection-string.ts'
import { UrlFile } from '../../lib/url-file.ts'

/**
 * The file in which a node or a cluster publishes the URL of its embedded Postgres, so that commands can find it. Only the
 * file's owner can read it, because the URL contains the password.
 */
export const connectionFile = new UrlFile('connection.json', parseConnectionString, { mode: 0o600 })
