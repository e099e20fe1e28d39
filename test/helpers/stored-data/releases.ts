// The releases whose data is saved in test/vectors/stored. `npm run save-stored-data` writes it.

import { join } from 'node:path'
import { ROOT } from '../documents.ts'

export type StoredFile = 'archive' | 'valued table' | 'mapping' | 'backup'

export interface StoredRelease {
  readonly commit: string
  /** Release 0.1 has no members, and so no fingerprint. */
  readonly isStatic?: true
  readonly signsNoDays?: true
  /** Whether the node has approved a change that the other member hasn't. */
  readonly hasPendingChange?: true
  /** Each kind of file is saved from the first release of its format, and from the releases since 1.19. */
  readonly files?: readonly StoredFile[]
  /** What `backup` needs for a node whose prices are in an external database. */
  readonly backupFlags?: readonly string[]
}

export const STORED_RELEASES: Readonly<Record<string, StoredRelease>> = {
  '0.1': { commit: '9c81302', isStatic: true, signsNoDays: true },
  '0.2': { commit: '5586858', signsNoDays: true },
  '0.3': { commit: '80a74b8d' },
  '0.4': { commit: 'd2fea960', files: ['archive', 'valued table'] },
  '0.5': { commit: '3a9813aa' },
  '1.0.0': { commit: '8a41a6e6', files: ['valued table', 'mapping'] },
  '1.3.0': { commit: '2deb6535' },
  '1.4.0': { commit: '9ca8ffd9' },
  '1.7.0': { commit: 'e00eb4c8' },
  '1.13.0': { commit: '69be6c17', hasPendingChange: true },
  '1.14.0': { commit: '3d4b443f' },
  '1.15.0': { commit: '06c322a3', files: ['backup'] },
  '1.19.0': { commit: '026063425', files: ['archive', 'valued table', 'mapping', 'backup'] },
  '2.0.0': {
    commit: '43e766529',
    files: ['archive', 'valued table', 'mapping', 'backup'],
    backupFlags: ['--without-database'],
  },
  '3.0.0': {
    commit: '8b21415e5',
    files: ['archive', 'valued table', 'mapping', 'backup'],
    backupFlags: ['--without-database'],
  },
  '4.0.0': { commit: 'ca3b06f7f', files: ['archive', 'valued table', 'mapping', 'backup'] },
  '5.0.0': { commit: 'e61bedcd1', files: ['archive', 'valued table', 'mapping', 'backup'] },
}

/** What the release has reported about its node. It is saved as `facts.json`. */
export interface StoredFacts {
  /** The variables that the node needs at every start. */
  readonly env: Readonly<Record<string, string>>
  readonly signer: string
  readonly peerId: string
  readonly fingerprint: string | undefined
  readonly pendingChanges: readonly string[]
  readonly stoppedAtMs: number
}

export function getStoredPath(release: string): string {
  return join(ROOT, 'test/vectors/stored', `${release}.tar.gz`)
}
