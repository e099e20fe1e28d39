import { lchownSync, lstatSync, statSync } from 'node:fs'

/** Root acts on behalf of a directory's owner, such as a service's user, who couldn't use a file that root has created. */
export function giveToOwnerOf(directory: string, file: string): void {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = statSync(directory)
  const current = lstatSync(file)
  if (current.uid !== uid || current.gid !== gid) lchownSync(file, uid, gid)
}
