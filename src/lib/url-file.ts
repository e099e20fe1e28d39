import { mkdir, readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { writeFileAtomically } from './files.ts'

/** A server, and the file that names it. */
export interface ServerUrl {
  readonly url: string
  readonly file: string
}

/** A file with the URL of a server, in the data directory of the process that runs it, where commands find it. */
export class UrlFile {
  readonly #name: string
  readonly #check: (url: string) => unknown
  readonly #options: { readonly mode?: number }

  /**
   * @param check - throws when a URL is invalid
   * @param options - `mode`: the permissions. @default those of the process
   */
  constructor(name: string, check: (url: string) => unknown, options: { readonly mode?: number } = {}) {
    this.#name = name
    this.#check = check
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

  /** The servers of these data directories, the one started last first. A killed process leaves its file. */
  async find(directories: readonly string[]): Promise<readonly ServerUrl[]> {
    const files = new Set(directories.map((directory) => join(directory, this.#name)))
    const found = await Promise.all(Array.from(files, (file) => this.#read(file)))
    return found.filter((each) => each !== undefined).toSorted((a, b) => b.writtenAtMs - a.writtenAtMs)
  }

  /** Undefined when it is missing or invalid. */
  async #read(file: string): Promise<(ServerUrl & { readonly writtenAtMs: number }) | undefined> {
    try {
      const { url } = JSON.parse(await readFile(file, 'utf8')) as { readonly url?: unknown }
      if (typeof url !== 'string') return undefined
      this.#check(url)
      return { url, file, writtenAtMs: (await stat(file)).mtimeMs }
    } catch {
      return undefined
    }
  }
}
