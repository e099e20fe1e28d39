import assert from 'node:assert/strict'
import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { isInContainerLayer, resolveLinks } from '../../../../src/cli/output/lost-files.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it("a file is lost with its container only in our image, and on the program's own device", async (t) => {
  const app = await temporaryDirectory(t)
  assert.equal(isInContainerLayer(app, app), false)

  await writeFile(join(app, 'entrypoint.sh'), '')
  assert.equal(isInContainerLayer(app, app), true)
  assert.equal(isInContainerLayer(join(app, 'key.json'), app), true)
  assert.equal(isInContainerLayer('/dev', app), false)
})

it('a path whose links cannot be followed is judged as it is written', async (t) => {
  const link = join(await temporaryDirectory(t), 'stdin')
  await symlink('deleted', link)
  assert.equal(resolveLinks(link), link)
})
