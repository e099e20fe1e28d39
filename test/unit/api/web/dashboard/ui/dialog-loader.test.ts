import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { DialogLoader, type LoadDetails } from '../../../../../../src/api/web/dashboard/ui/dialog-loader.ts'

function createLoader(t: TestContext) {
  t.mock.timers.enable({ apis: ['Date'] })
  const shown: string[] = []
  const loader = new DialogLoader<string>((result) => shown.push('details' in result ? result.details : 'error'))
  async function renderAfter(delayMs: number, load: LoadDetails<string>, version = 'first'): Promise<void> {
    t.mock.timers.tick(delayMs)
    await loader.loadIfDue(load, version)
  }
  return { loader, shown, renderAfter }
}

const succeed: LoadDetails<string> = async () => 'complete'
const fail: LoadDetails<string> = () => Promise.reject(new Error('the node is not responding'))
const loadPartly: LoadDetails<string> = async (requestRetry) => {
  requestRetry()
  return 'partial'
}

describe("a dialog's details", () => {
  it('are loaded again after a pause if they have failed or are incomplete, until they are complete', async (t) => {
    const { shown, renderAfter } = createLoader(t)
    await renderAfter(0, fail)
    await renderAfter(0, succeed)
    await renderAfter(60_000, loadPartly)
    await renderAfter(60_000, succeed)
    await renderAfter(60_000, succeed)
    assert.deepEqual(shown, ['error', 'partial', 'complete'])
  })

  it('are loaded again for another version or dialog', async (t) => {
    const { loader, shown, renderAfter } = createLoader(t)
    await renderAfter(0, succeed)
    await renderAfter(0, succeed, 'second')
    loader.reset()
    await renderAfter(0, succeed, 'second')
    assert.equal(shown.length, 3)
  })

  it('are not replaced by the result of an older request', async (t) => {
    const { shown, renderAfter } = createLoader(t)
    const slow = Promise.withResolvers<string>()
    const older = renderAfter(0, () => slow.promise)
    await renderAfter(0, succeed, 'second')
    slow.resolve('outdated')
    await older
    assert.deepEqual(shown, ['complete'])
  })
})
