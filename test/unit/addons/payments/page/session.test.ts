import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { writeXlsx } from 'hucre/xlsx'
import { MAX_FILE_BYTES } from '../../../../../src/addons/payments/files/limits.ts'
import type { Treatment } from '../../../../../src/addons/payments/mapping/mapping.ts'
import { changeTreatment, groupRows } from '../../../../../src/addons/payments/mapping/review.ts'
import {
  type PageNode,
  type PageResult,
  type PageView,
  PaymentsSession,
} from '../../../../../src/addons/payments/page/session.ts'
import type { OpenedPayments, ValueRequest } from '../../../../../src/addons/payments/value-files.ts'
import type { Network } from '../../../../../src/api/web/site/api-types.ts'
import { toSignedVersionJson } from '../../../../../src/protocol/members/version-json.ts'
import { firstVersion } from '../../../../helpers/agreements/members/version-chains.ts'
import { simulateNodes } from '../../../../helpers/client/simulated-nodes.ts'
import { createArchiveFiles, createSampleDays } from '../../../../helpers/db/verify/sample-archive.ts'
import { alice, bob, carol } from '../../../../helpers/protocol/statements.ts'

/** 2025-03-31. */
const FIRST_DAY = 20_178
const archive = createArchiveFiles(createSampleDays({ first: FIRST_DAY, count: 3 }))
const NETWORK = {
  client: { network: 'test-network', signers: [alice, bob, carol].map(({ address }) => address) },
  constants: { pairs: ['ETH-USD'], intervalMs: 600_000 },
} as unknown as Network

/** What a page would show. */
interface Screen {
  answers: ValueRequest['answers']
  questions: readonly string[]
  review: OpenedPayments | undefined
  canUndo: boolean
  result: PageResult | undefined
  mappingName: string | undefined
  isBusy: boolean
  rates?: File
}

function openPage(nodeChanges: Partial<PageNode> = {}) {
  const screen: Screen = {
    answers: {},
    questions: [],
    review: undefined,
    canUndo: false,
    result: undefined,
    mappingName: undefined,
    isBusy: false,
  }
  function removeAnswers(isRemoved: (option: string) => boolean): void {
    screen.answers = Object.fromEntries(Object.entries(screen.answers).filter(([option]) => !isRemoved(option)))
  }
  const view: PageView = {
    readAnswers: () => screen.answers,
    getRatesFile: () => screen.rates,
    clearSettings: (isCleared) => removeAnswers((option) => option !== 'ignore' && isCleared(option)),
    showFiles: () => undefined,
    showMappingName: (name) => void (screen.mappingName = name),
    showQuestions: (questions) => void (screen.questions = questions.map(({ option }) => option)),
    clearQuestions(isCleared = () => true) {
      removeAnswers((option) => ['ignore', 'sent', ...screen.questions].includes(option) && isCleared(option))
      screen.questions = []
    },
    uncheckUnreadText: () => removeAnswers((option) => option === 'ignore'),
    showReview: (review, canUndo) => void Object.assign(screen, { review, canUndo }),
    hideReview: () => void (screen.review = undefined),
    showResult: (result) => void (screen.result = result),
    setBusy: (isBusy) => void (screen.isBusy = isBusy),
  }
  const node: PageNode = {
    url: 'http://node',
    getNetwork: async () => NETWORK,
    loadNetwork: async () => NETWORK,
    fetchVersions: async () => [],
    ...nodeChanges,
  }
  const session = new PaymentsSession(view, node)
  const getSheet = () => screen.review?.files[0]?.sheets[0] ?? assert.fail('there is no review')
  return {
    screen,
    session,
    node,
    getSheet,
    getAmounts: () => getSheet().payments.map(({ amount }) => amount),
    getError: () => (screen.result?.kind === 'error' ? screen.result.message : assert.fail('there is no error')),
    async treatFirstGroup(treatment: Treatment) {
      const [group = assert.fail()] = groupRows(getSheet())
      await session.changeMapping(getSheet(), changeTreatment(group, treatment))
    },
    answer: async (answers: Screen['answers']) => {
      screen.answers = { ...screen.answers, ...answers }
      await session.readPayments()
    },
  }
}

/** In the rows, `@` stands for a time at which the node has a price. */
function createFile(rows = '@,1', header = 'Time,ETH', name = 'a.csv'): File {
  return new File([`${header}\n${rows.replaceAll('@', '2025-04-01T10:05Z')}`], name)
}

const createSheet = (name: string, amount: number) => ({
  name,
  rows: [
    ['Time', 'ETH'],
    ['2025-04-01T10:05Z', amount],
  ],
})

async function failure(): Promise<never> {
  throw new Error('down')
}

async function confirm(t: TestContext, { session, screen }: ReturnType<typeof openPage>) {
  await simulateNodes(t, { node: { files: archive } }, (FIRST_DAY + 3) * 86_400_000)(session.confirm())
  return screen.result?.kind === 'valued' ? screen.result : assert.fail(JSON.stringify(screen.result))
}

describe('choosing files on the payments page', () => {
  it('keeps the settings that came first, and later only those that fit any file', async () => {
    const { session, screen } = openPage()
    screen.answers = { decimal: 'point', pair: 'ETH-USD', currency: 'USD' }
    await session.chooseFiles([createFile()])
    assert.equal(screen.answers.decimal, 'point')
    await session.chooseFiles([createFile()])
    assert.deepEqual(screen.answers, { pair: 'ETH-USD', currency: 'USD' })
  })

  it('discards the answers and changes for the earlier files', async () => {
    const page = openPage()
    const file = createFile('@,1,Ada', 'Time,ETH,Customer')
    await page.session.chooseFiles([file])
    await page.answer({ ignore: 'Customer' })
    await page.treatFirstGroup('out')
    await page.session.chooseFiles([file])
    assert.deepEqual([page.screen.questions, page.screen.review], [['ignore'], undefined])
    await page.answer({ ignore: 'Customer' })
    assert.deepEqual([page.getAmounts(), page.screen.canUndo], [['1'], false])
    await page.session.chooseFiles([file])
    assert.equal(page.screen.review, undefined)
  })

  it('takes a JSON file for a mapping, until it is removed or the sample is tried', async () => {
    const page = openPage()
    const tables = [{ time: 'Time', amounts: [{ column: 'ETH', direction: 'out' }] }]
    const mapping = new File([JSON.stringify({ version: 1, tables })], 'Shop.JSON')
    await page.session.chooseFiles([mapping, createFile()])
    assert.deepEqual([page.getAmounts(), page.screen.mappingName], [['-1'], 'Shop.JSON'])
    await page.session.removeMapping()
    assert.deepEqual(page.getAmounts(), ['1'])

    await page.session.chooseFiles([mapping])
    await page.session.trySample(async () => createFile('@,2').text(), assert.ok)
    assert.deepEqual([page.getAmounts(), page.screen.mappingName], [['2'], undefined])
  })

  it('shows the outcome of the latest choice, even if an earlier one takes longer', async () => {
    const page = openPage()
    const slowFile = createFile()
    const [started, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<ArrayBuffer>()]
    slowFile.arrayBuffer = async () => {
      started.resolve()
      return finished.promise
    }
    const slowChoice = page.session.chooseFiles([slowFile])
    await Promise.race([started.promise, slowChoice])
    assert.equal(page.screen.isBusy, true)
    await page.session.chooseFiles([createFile('@,2')])
    finished.resolve(await createFile().arrayBuffer())
    await slowChoice
    assert.deepEqual([page.getAmounts(), page.screen.isBusy], [['2'], false])
  })

  it('refuses a file that is too large or has changed, without reading it or blaming permissions', async () => {
    const page = openPage()
    const file = Object.assign(createFile(), { arrayBuffer: async () => Promise.reject(new Error('no permission')) })
    await page.session.chooseFiles([file])
    assert.match(page.getError(), /Choose the file again/)
    await page.session.chooseFiles([Object.defineProperty(file, 'size', { value: MAX_FILE_BYTES + 1 })])
    assert.match(page.getError(), /50 MB/)
  })
})

describe('the review on the payments page', () => {
  it('can be changed and undone, without asking about the names again', async () => {
    const page = openPage()
    await page.session.chooseFiles([createFile('@,1,Ada', 'Time,ETH,Customer')])
    await page.answer({ ignore: 'Customer', sent: 'all' })
    await page.treatFirstGroup('in')
    await page.treatFirstGroup('skip')
    assert.deepEqual([page.getAmounts(), page.screen.questions], [[], []])
    await page.session.undo()
    assert.deepEqual([page.getAmounts(), page.screen.canUndo], [['1'], true])
    await page.session.undo()
    assert.deepEqual([page.getAmounts(), page.screen.canUndo], [['-1'], false])
  })

  it('is not overridden by the list of types under "Other settings"', async () => {
    const page = openPage()
    page.screen.answers = { types: 'deposit' }
    await page.session.chooseFiles([createFile('@,1,deposit', 'Time,ETH,Type')])
    await page.treatFirstGroup('skip')
    assert.deepEqual(page.getAmounts(), [])
  })

  it('shows the unread text again after any answer that makes other rows count, and only then', async () => {
    for (const isChanged of [false, true]) {
      const page = openPage()
      const rows = '@,1,paid,Logo\n@,2,processing,Kunde hat widerrufen'
      await page.session.chooseFiles([createFile(rows, 'Time,ETH,Status,Note')])
      await page.answer({ types: 'paid' })
      await page.answer({ ignore: 'Note' })
      if (isChanged) await page.session.changeMapping(page.getSheet(), page.getSheet().mapping)
      await page.answer({ timezone: 'Europe/Berlin' })
      assert.deepEqual(page.getAmounts(), ['1'])

      await page.answer({ types: 'paid,processing' })
      const { questions, review, answers } = page.screen
      assert.deepEqual([questions, review, answers.ignore], [['ignore'], undefined, undefined])
      await page.answer({ ignore: 'Note' })
      assert.deepEqual(page.getAmounts(), ['1', '2'])
    }
  })

  it('drops the answers about other sheets when a sheet is chosen', async () => {
    const page = openPage()
    const workbook = await writeXlsx({ sheets: [createSheet('Sheet1', 1), createSheet('Sheet2', 2)] })
    await page.session.chooseFiles([new File([workbook as BlobPart], 'a.xlsx')])
    await page.answer({ sent: 'Sheet1:none,Sheet2:none', timezone: 'UTC' })
    await page.answer({ sheet: 'Sheet2' })
    assert.deepEqual([page.getAmounts(), page.screen.answers], [['2'], { timezone: 'UTC', sheet: 'Sheet2' }])
  })

  it('shows the unread text again if a change makes a skipped row count', async () => {
    const page = openPage()
    const rows = '@,1,completed,Ada\n@,2,failed,Dupont ANNULATION'
    await page.session.chooseFiles([createFile(rows, 'Time,ETH,Status,Customer')])
    await page.answer({ ignore: 'Customer' })
    assert.deepEqual(page.getAmounts(), ['1'])
    const skipped = groupRows(page.getSheet()).at(-1) ?? assert.fail()
    await page.session.changeMapping(page.getSheet(), changeTreatment(skipped, 'in'))
    assert.deepEqual([page.screen.questions, page.screen.review], [['ignore'], undefined])
    await page.answer({ ignore: 'Customer' })
    assert.deepEqual(page.getAmounts(), ['1', '2'])
  })

  it('disappears with an invalid setting, and can then be neither confirmed nor saved', async () => {
    const page = openPage()
    await page.session.chooseFiles([createFile()])
    await page.answer({ timezone: 'Mars' })
    await page.session.confirm()
    assert.match(page.getError(), /"Mars"/)
    assert.deepEqual([page.screen.review, await page.session.saveMapping()], [undefined, undefined])
  })

  it('is saved with what the user has just typed, and with the other tables of the loaded mapping', async () => {
    const { session, answer } = openPage()
    const tables = ['Time', 'Datum'].map((time) => ({ time, amounts: [{ column: 'ETH' }] }))
    await session.chooseFiles([createFile(), new File([JSON.stringify({ version: 1, tables })], 'shop.json')])
    const [, download] = await Promise.all([answer({ timezone: '+9' }), session.saveMapping()])
    assert.equal(download?.name, 'a-mapping.json')
    assert.match(String(download?.content), /"\+09:00"[^]*"Datum"/)
  })
})

describe('confirming on the payments page', () => {
  it('values what the user has just typed, and offers the copy and the proof', async (t) => {
    const page = openPage()
    await page.session.chooseFiles([createFile()])
    void page.answer({ sent: 'all' })
    const { total, isGood, downloads } = await confirm(t, page)
    assert.match(total, /-1 ETH/)
    assert.deepEqual([isGood, downloads.map(({ name }) => name)], [true, ['a-valued.csv', 'a-proof.html']])
    const reading = page.session.readPayments()
    assert.equal(page.screen.result, undefined)
    await reading
  })

  it("uses the chosen exchange rates, and puts the network's versions into the proof", async (t) => {
    const page = openPage({
      fetchVersions: async () => [toSignedVersionJson(firstVersion([alice, bob, carol].map((signer) => [signer, ''])))],
    })
    Object.assign(page.screen, {
      answers: { currency: 'EUR' },
      rates: new File(['Date,USD\n2025-04-01,1.125'], 'r.csv'),
    })
    await page.session.chooseFiles([createFile()])
    const { total, downloads } = await confirm(t, page)
    assert.match(total, / EUR/)
    assert.match(String(downloads[1]?.content), /quietPeriod/)
  })

  it('is no success if a row has no price', async (t) => {
    const page = openPage()
    await page.session.chooseFiles([createFile('@,1\n@,2\nsoon,4')])
    const { isGood, unpricedRows } = await confirm(t, page)
    assert.deepEqual([isGood, unpricedRows], [false, ['row 4: "soon" is not a time']])
  })

  it('warns if "Received" has overridden a minus sign', async (t) => {
    const page = openPage()
    await page.session.chooseFiles([createFile('@,1.5\n@,-0.5')])
    await page.treatFirstGroup('in')
    const { isGood, warnings } = await confirm(t, page)
    assert.deepEqual([isGood, warnings], [false, ['Row 3 counts as received, despite the minus sign.']])
  })

  it('values nothing unless the network is still trusted and its member lists arrive, but keeps the review', async (t) => {
    const requests = t.mock.method(globalThis, 'fetch', async () => new Response(null, { status: 400 }))
    for (const [change, message] of [
      [{ loadNetwork: async () => undefined }, /fingerprint/],
      [{ getNetwork: async () => undefined }, /fingerprint/],
      [{ getNetwork: async () => ({ ...NETWORK, client: null }) }, /who signs/],
      [{ loadNetwork: failure }, /settings/],
      [{ fetchVersions: failure }, /member lists/],
    ] as const) {
      const page = openPage()
      await page.session.chooseFiles([createFile()])
      Object.assign(page.node, change)
      await page.session.confirm()
      assert.match(page.getError(), message)
      assert.deepEqual([page.getAmounts(), requests.mock.callCount()], [['1'], 0])
    }
  })
})

describe("an answer that a mapping can't give", () => {
  it('lasts through a change in the review, but not into the next file', async () => {
    const page = openPage()
    const file = createFile('01/04/2025 10:05;1.500', 'Time (UTC);ETH')
    await page.session.chooseFiles([file])
    await page.answer({ decimal: 'comma', dates: 'day-first' })
    await page.treatFirstGroup('out')
    assert.deepEqual(page.getAmounts(), ['-1500'])
    await page.session.chooseFiles([file])
    assert.deepEqual(page.screen.questions, ['decimal', 'dates'])
  })

  it('may send amounts that have both signs', async () => {
    const page = openPage()
    await page.session.chooseFiles([createFile('@,3\n@,-1')])
    await page.answer({ sent: 'none' })
    await page.treatFirstGroup('out')
    assert.deepEqual([page.screen.questions, page.getAmounts()], [[], ['-3', '-1']])
  })
})
