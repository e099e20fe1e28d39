import assert from 'node:assert/strict'
import { it } from 'node:test'
import { runProcess } from '../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

/** V8 derives this tag from its flags. */
const PRINT_TAG =
  "process.on('exit', () => console.error(String(process.getBuiltinModule('v8').cachedDataVersionTag())))"

it('limits the growth of the heap in every command that runs a node, with flags that V8 knows', async (t) => {
  const options = {
    directory: await temporaryDirectory(t),
    nodeArguments: ['--import', `data:text/javascript,${PRINT_TAG}`],
  }
  async function readTag(...command: string[]) {
    const { stderr } = await runProcess([...command, '--help'], options)
    // V8 would also print an error about an unknown flag.
    assert.match(stderr, /^\d+\n$/)
    return stderr
  }

  const tagOfNode = await readTag('node')
  assert.equal(await readTag('join'), tagOfNode)
  assert.equal(await readTag('network', 'create'), tagOfNode)
  assert.notEqual(await readTag('network', 'invite'), tagOfNode)
})
