import { type Result, isErr } from '../../../../lib/result.ts'
import { fetchJson } from '../../site/api-client.ts'
import type { Network } from '../../site/api-types.ts'
import { withPin } from '../../site/pin.ts'
import { type Content, el, toNodes } from '../../site/ui/dom.ts'
import { createCopyBlock, createParagraph } from '../../site/ui/elements.ts'
import { loadPhoneSection } from './phone-section.ts'
import * as code from './usage-code.ts'

/** The code of the programs in `examples/`, by file name. The build writes it to `examples.json`. */
type Programs = Readonly<Record<string, string>>

/** The content of each tab, by its label. */
type Tabs = Readonly<Record<string, Content>>

const TRUST_HINT =
  'The client verifies the signatures. The package comes from this node, and so do the signers unless you have pinned them, so use a node that you trust.'

/**
 * Loads the content of the "Use this price" dialog: examples that read prices from this node, one language at a time.
 *
 * @param network - the network with the signers to trust, or the reason why the reader's pin doesn't confirm it
 */
export async function loadUsageExamples(network: Result<Network>, pair: string): Promise<Content> {
  if (isErr(network)) return createParagraph(network.error)
  const target = { nodeUrl: new URL('.', location.href).href, network, pair }
  const programs = await fetchJson<Programs>('/examples.json')
  const { pin } = network
  const tabs = {
    ...createClientTabs(target, programs),
    Shell: [createCopyBlock('curl', code.formatCurl(target)), createProgram(target, programs, 'receipt.sh')],
    SQL: [createParagraph("Run this in the node's Postgres database."), createCopyBlock('SQL', code.formatSql(target))],
    ...(typeof pin === 'string' && { Phone: await loadPhoneSection(target.nodeUrl, pin) }),
  }
  return [
    network.simulated && createParagraph('These prices are simulated. Use them only for testing.'),
    createTabs(tabs),
    el(
      'p',
      { class: 'soft' },
      'Prices are exact decimals, so avoid floating-point numbers. For all routes, events and proof formats, see the ',
      el('a', { href: withPin('docs') }, 'API reference'),
      '.',
    ),
  ]
}

/** Creates the tabs of the clients that verify signatures. An open network has none, because it has no signers to trust. */
function createClientTabs(target: code.UsageTarget, programs: Programs): Tabs {
  const { client: trust, constants } = target.network
  if (trust === null) return {}

  const canInvoice = constants?.pairs.includes('ETH-USD') === true
  return {
    JavaScript: [
      createCopyBlock('Install', code.formatNpmInstall(target)),
      createCopyBlock('price.mjs', code.formatJavaScript(target, trust)),
      createParagraph(TRUST_HINT),
      canInvoice && createProgram(target, programs, 'invoice.js'),
      createProgram(target, programs, 'feed.test.js'),
    ],
    Python: [
      createCopyBlock('Install', code.formatPipInstall(target)),
      createCopyBlock('price.py', code.formatPython(target, trust)),
      createParagraph(TRUST_HINT),
      createProgram(target, programs, 'prices.ipynb'),
    ],
  }
}

const PROGRAM_PURPOSES = {
  'invoice.js': 'Convert dollars to ETH',
  'feed.test.js': 'Test a smart contract with this price',
  'prices.ipynb': 'Load past prices with pandas',
  'receipt.sh': 'Save a verified receipt',
} as const

/** Creates a collapsed section with a longer program, and with the environment variables that it reads. */
function createProgram(target: code.UsageTarget, programs: Programs, file: keyof typeof PROGRAM_PURPOSES): Content {
  const { signers } = target.network
  if (!signers) return []

  // The build has turned the notebook's code cells into a script.
  const displayedName = file.replace('.ipynb', '.py')
  return el(
    'details',
    {},
    el('summary', {}, PROGRAM_PURPOSES[file]),
    createParagraph('Set these variables in a terminal, save the program, and run the commands in its first lines.'),
    createCopyBlock('Variables', code.formatVariables(target, signers)),
    createCopyBlock(displayedName, programs[file]?.trim() ?? ''),
  )
}

/** Creates a row of choices, and below it the content of the selected one. */
function createTabs(tabs: Tabs): Content {
  const panel = el('div', { class: 'usage-panel' })
  const choices = Object.entries(tabs).map(([label, content], index) => {
    const input = el('input', { type: 'radio', name: 'usage' })
    const show = (): void => panel.replaceChildren(...toNodes(content))
    input.addEventListener('change', show)
    if (index === 0) {
      input.checked = true
      show()
    }
    return el('label', {}, input, el('span', {}, label))
  })
  return [
    el('fieldset', { class: 'usage-tabs' }, el('legend', { class: 'visually-hidden' }, 'Language'), choices),
    panel,
  ]
}
