/** Keeps track of which files count on the check page, over any number of drops and changes of the trusted signers. */

import { formatList } from '../../../lib/text.ts'
import type { CheckSession, CheckedFile } from './check-files.ts'
import { type DroppedFile, addDrop, toKeptFile } from './kept-files.ts'

export interface DropResults {
  /** The results for the files that count. */
  readonly files: readonly CheckedFile[]
  /** Says which earlier files the last drop has replaced. It is empty if there are none. */
  readonly replacementNote: string
}

/** Called before each file of a drop is checked. */
type ProgressListener = (index: number, count: number) => Promise<void>

export class DroppedFiles {
  /** The displayed files, followed by the files of each drop that is still being checked. */
  #drops: readonly (readonly File[])[] = []
  #replacementNote = ''
  #session: CheckSession | undefined
  /** The results of `#session`. */
  #resultsByFile = new WeakMap<File, readonly CheckedFile[]>()
  /** Identifies the latest check, so that an older check that is still running can stop. */
  #latestCheckId = 0

  get isEmpty(): boolean {
    return this.#drops.length === 0
  }

  add(files: readonly File[]): void {
    this.#drops = [...this.#drops, files]
  }

  clear(): void {
    this.#drops = []
    this.#replacementNote = ''
  }

  /** Stops the running check, if any, so that it has no results. */
  cancelCheck(): void {
    this.#latestCheckId += 1
  }

  /** Checks the files. Returns undefined if the check was cancelled, or another one has started since. */
  async check(session: CheckSession, onProgress: ProgressListener): Promise<DropResults | undefined> {
    const checkId = ++this.#latestCheckId
    if (session !== this.#session) this.#resultsByFile = new WeakMap()
    this.#session = session

    const drops = this.#drops
    const checkedDrops: (readonly DroppedFile[])[] = []
    let current: readonly DroppedFile[] = []
    for (const files of drops) {
      const added: DroppedFile[] = []
      for (const [index, file] of files.entries()) {
        if (checkId !== this.#latestCheckId) return undefined
        await onProgress(index, files.length)
        const results = this.#resultsByFile.get(file) ?? (await session.checkFile(file))
        if (checkId !== this.#latestCheckId) return undefined
        this.#resultsByFile.set(file, results)
        added.push({ file, results })
      }
      checkedDrops.push(added)
      current = await addDrop(current, added)
    }

    const files = await session.crossCheck(current.flatMap(({ results }) => results))
    if (checkId !== this.#latestCheckId) return undefined
    // With only one drop, the same files were checked again, and the note still applies.
    if (drops.length > 1) this.#replacementNote = describeReplacedFiles(checkedDrops.flat(), current)
    this.#drops = [current.map(toKeptFile)]
    return { files, replacementNote: this.#replacementNote }
  }
}

/** Without this, an edited table could vanish together with its verdict when the untouched one is dropped. */
function describeReplacedFiles(all: readonly DroppedFile[], kept: readonly DroppedFile[]): string {
  const names = all.filter((dropped) => !kept.includes(dropped)).map(({ file }) => file.name)
  if (names.length === 0) return ''
  const [noun, pronoun] = names.length === 1 ? ['file', 'it'] : ['files', 'them']
  return `Your last drop has replaced the earlier ${noun} ${formatList(names, names.length)}. The results below say nothing about ${pronoun}.`
}
