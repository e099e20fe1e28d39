import { mkdir, readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import * as v from 'valibot'
import { writeFileAtomically } from './files.ts'

/** A server's URL, and the file in which it was found. */
export interface ServerUrl {
  readonly url: string
  readonly file: string
}

const UrlFileSchema = v.object({ url: v.string() })

/** A JSON file in which a process publishes the URL of its server, so that commands can find it in the data directory. */
export class UrlFile {
  readonly #name: string
  readonly #assertValidUrl: (url: string) => unknown
  readonly #options: { readonly mode?: number }

  /**
   * @param assertValidUrl - must throw if a URL is invalid
   * @param options - `mode` sets the file's permissions
   */
  constructor(name: string, assertValidUrl: (url: string) => unknown, options: { readonly mode?: number } = {}) {
    this.#name = name
    this.#assertValidUrl = assertValidUrl
    this.#options = options
  }

  /** Call this when the server is ready, and {@link remove} when it stops. */
  async write(directory: string, url: string): Promise<void> {
    await mkdir(directory, { recursive: true })
    await writeFileAtomically(join(directory, this.#name), `${JSON.stringify({ url })}\n`, this.#options)
  }

  async remove(directory: string): Promise<void> {
    await rm(join(directory, this.#name), { force: true })
  }

  /** Finds the servers in these data directories, newest first. Some may be gone, because a killed process leaves its file. */
  async find(directories: readonly string[]): Promise<readonly ServerUrl[]> {
    const files = new Set(directories.map((directory) => join(directory, this.#name)))
    const servers = await Promise.all(Array.from(files, (file) => this.#read(file)))
    return servers.filter((server) => server !== undefined).toSorted((a, b) => b.writtenAtMs - a.writtenAtMs)
  }

  /** Returns undefined if the file is missing or invalid. */
  async #read(file: string): Promise<(ServerUrl & { readonly writtenAtMs: number }) | undefined> {
    try {
      const { url } = v.parse(UrlFileSchema, JSON.parse(await readFile(file, 'utf8')))
      this.#assertValidUrl(url)
      const { mtimeMs } = await stat(file)
      return { url, file, writtenAtMs: mtimeMs }
    } catch {
      return undefined
    }
  }
}
