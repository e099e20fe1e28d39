import { followFile } from '../../../lib/follow-file.ts'
import type { Logger } from '../../../lib/logger.ts'
import { SecretValue } from '../../../lib/secrets/secret-value.ts'

/** Whether the URL came from a file. `instanceof` wouldn't work, because the `push` command is bundled with its own copy of the class. */
export function isFromFile(url: SecretValue<string>): url is RpcUrlFromFile {
  return 'follow' in url
}

/** The URL of an RPC endpoint that was given as `@FILE`, so that the API key in it can be rotated without a restart. */
export class RpcUrlFromFile extends SecretValue<string> {
  readonly #path: string
  readonly #readAgain: () => string | undefined

  /** @param readAgain - returns the URL that the file contains now, or undefined if it contains no valid URL */
  constructor(url: string, path: string, readAgain: () => string | undefined) {
    super(url)
    this.#path = path
    this.#readAgain = readAgain
  }

  /** Returns a function that gives the file's current URL. If the file becomes invalid, that function keeps the last valid URL. */
  follow(logger: Logger): () => string {
    const initial = this.reveal()
    const { origin } = new URL(initial)
    const read = (): string => {
      const url = this.#readAgain()
      if (url === undefined || !URL.canParse(url)) throw new Error('it contains no valid URL')
      // We check only once that an endpoint serves the right chain, so the URL must keep pointing to the same server.
      if (new URL(url).origin !== origin) throw new Error('it specifies another server, which requires a restart')
      return url
    }
    return followFile(logger, { path: this.#path, initial, read })
  }
}
