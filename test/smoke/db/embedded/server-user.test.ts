import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Binaries } from '../../../../src/db/embedded/binaries.ts'
import { requireSupportedSystem } from '../../../../src/db/embedded/server-user.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

test('noexec is named as the cause if the embedded Postgres may not be executed', async (t) => {
  const postgres = join(await temporaryDirectory(t), 'postgres')
  // This gives the same error as the mount option, which would need privileges.
  await writeFile(postgres, '', { mode: 0o644 })
  await assert.rejects(requireSupportedSystem({ postgres } as Binaries), { code: 'cannot-run', message: /noexec/ })
})
