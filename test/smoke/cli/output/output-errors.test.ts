import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { startCommand } from '../../../helpers/cli/child-process.ts'
import { limitFileSize } from '../../../helpers/cli/file-size-limit.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

describe('output that is redirected to a file', () => {
  for (const { args, exitCode } of [
    { args: ['config', 'table'], exitCode: 1 },
    { args: ['--help'], exitCode: 1 },
    { args: ['verify', '--help'], exitCode: 2 },
  ]) {
    it(`makes "${args.join(' ')}" fail if only a part of it fits`, async (t) => {
      const directory = await temporaryDirectory(t)
      const command = startCommand(t, args, { directory, ...limitFileSize('> out.txt') })
      assert.equal(await command.ended, exitCode)
      assert.match(command.lines.join('\n'), /EFBIG/)
    })
  }
})
