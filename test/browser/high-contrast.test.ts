import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { DESKTOP } from '../helpers/browser/dashboard-browser.ts'
import { moveClockEarlyIntoRound } from '../helpers/browser/round-clock.ts'
import { SampleNetwork } from '../helpers/browser/sample-network.ts'
import { openSite } from '../helpers/browser/site.ts'

/** Markup with the site's classes, in which `STATE` stands for each of the states in turn. */
interface Sample {
  readonly page: string
  readonly html: string
  readonly states: readonly string[]
}

const SAMPLES: Readonly<Record<string, Sample>> = {
  'the current page': {
    page: 'check',
    html: '<div class="site-header"><nav><a href="#" STATE>Price</a></nav></div>',
    states: ['', 'aria-current="page"'],
  },
  "the header's status": {
    page: '',
    html: '<div class="site-header"><a href="#" STATE>Status</a></div>',
    states: [
      '',
      'class="summary"',
      'class="summary" data-connection="connecting"',
      'class="summary warn"',
      'class="summary bad"',
    ],
  },
  'the selected range or language': {
    page: '',
    html: '<fieldset><label><input type="radio" STATE><span>24 h</span></label></fieldset>',
    states: ['', 'checked'],
  },
  'a step of the round': {
    page: '',
    html: '<ol id="round-steps"><li data-state="STATE">Quorum</li></ol>',
    states: ['done', 'current', 'upcoming'],
  },
  'a stalled round': {
    page: '',
    html: '<div STATE><ol id="round-steps"><li data-state="current">Quorum</li></ol></div>',
    states: ['', 'data-stalled'],
  },
  'the number of signatures': {
    page: '',
    html: '<table><tr><td class="signature-count" style="--signers: 4; --signed: STATE"></td></tr></table>',
    states: ['0', '3', '4'],
  },
  'a day in the calendar': {
    page: '',
    html: '<div class="squares"><button class="square STATE">1</button></div>',
    states: ['', 'empty', 'signed', 'signed missing', 'waiting', 'without-prices', 'unsigned', '" aria-pressed="true'],
  },
  'the primary button': { page: 'value.html', html: '<button class="STATE">Go</button>', states: ['', 'primary'] },
  'the drop zone': { page: 'check', html: '<div class="drop-zone STATE"></div>', states: ['', 'over'] },
  'the verdict on a file': {
    page: 'check',
    html: '<article class="STATE"></article>',
    states: ['good', 'warn', 'bad'],
  },
  'the result of a valuation': {
    page: 'value.html',
    html: '<div id="result" data-state="STATE">Result</div>',
    states: ['', 'good', 'bad'],
  },
  "the API reference's selected tab": {
    page: 'docs',
    html: '<div id="swagger-ui"><div class="swagger-ui"><ul class="tab"><li class="STATE"><button>Schema</button></li></ul></div></div>',
    states: ['tabitem', 'tabitem active'],
  },
}

async function openInTheme(t: TestContext, colorScheme: 'light' | 'dark'): Promise<{ page: Page; url: string }> {
  const script = moveClockEarlyIntoRound(t)
  const { page, url } = await openSite(t, new SampleNetwork({ nodes: 4, rounds: 5 }))
  await page.addInitScript(script)
  await page.setViewportSize(DESKTOP)
  await page.emulateMedia({ forcedColors: 'active', colorScheme, reducedMotion: 'reduce' })
  return { page, url }
}

/** Shows markup in front of the page, and returns a picture of it. The site's security policy allows only scripts to set styles. */
async function photograph(page: Page, html: string): Promise<string> {
  await page.evaluate(`{
    document.querySelector('#sample')?.remove()
    const sample = Object.assign(document.createElement('div'), { id: 'sample', innerHTML: ${JSON.stringify(html)} })
    sample.style.cssText = 'position: fixed; inset: 0 auto auto 0; z-index: 9; width: 500px; height: 120px; padding: 10px; background: Canvas'
    for (const element of sample.querySelectorAll('[style]')) element.style.cssText = element.getAttribute('style')
    document.body.append(sample)
  }`)
  return (await page.locator('#sample').screenshot()).toString('base64')
}

describe('a high-contrast theme', { skip: WITHOUT_BROWSER }, () => {
  for (const colorScheme of ['light', 'dark'] as const) {
    it(`that is ${colorScheme} shows each state differently`, async (t) => {
      const { page, url } = await openInTheme(t, colorScheme)
      const hidden: string[] = []
      for (const [name, { page: path, html, states }] of Object.entries(SAMPLES)) {
        if (page.url() !== url + path) await page.goto(url + path)
        const pictures = new Set<string>()
        for (const state of states) pictures.add(await photograph(page, html.replace('STATE', state)))
        if (pictures.size < states.length) hidden.push(name)
      }
      assert.deepEqual(hidden, [])
    })
  }

  it("shows the text that is normally in the page's background color", async (t) => {
    const { page, url } = await openInTheme(t, 'light')
    for (const [path, html] of [
      ['', '<div class="site-header"><a href="#" class="summary bad">STATE</a></div>'],
      ['', '<form id="at-form"><button>STATE</button></form>'],
      ['docs', '<div id="swagger-ui"><span class="opblock-summary-method">STATE</span></div>'],
    ] as const) {
      await page.goto(url + path)
      // Both texts have the same width.
      const first = await photograph(page, html.replace('STATE', '<code>AAA</code>'))
      const second = await photograph(page, html.replace('STATE', '<code>BBB</code>'))
      assert.ok(first !== second, html)
    }
  })

  it("gives the drawings its colors, even if the site's own theme is the opposite", async (t) => {
    const { page, url } = await openInTheme(t, 'dark')
    await page.goto(url)
    await page.locator('.signer .name').first().waitFor()
    await page.evaluate("document.documentElement.dataset.theme = 'light'")
    assert.equal(
      await page.evaluate("getComputedStyle(document.querySelector('.signer .name')).fill"),
      await page.evaluate('getComputedStyle(document.body).color'),
    )
  })
})
