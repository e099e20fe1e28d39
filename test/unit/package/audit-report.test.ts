import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import acceptedAdvisories from '../../../.ci/accepted-advisories.json' with { type: 'json' }
import { judgeAuditReport } from '../../../scripts/audit-report.ts'
import { ROOT } from '../../helpers/documents.ts'

const KNOWN = 'GHSA-848j-6mx2-7j84'
const UNKNOWN = 'GHSA-xxxx-xxxx-xxxx'

/** Imitates npm's report for advisories of elliptic, on which secp256k1 depends. */
function createReport(...ids: string[]): string {
  const via = ids.map((id) => ({ name: 'elliptic', title: 'A flaw', url: `https://github.com/advisories/${id}` }))
  return JSON.stringify({
    auditReportVersion: 2,
    vulnerabilities: { elliptic: { via }, secp256k1: { via: ['elliptic'] } },
  })
}

function judge(output: string, reason = 'never loaded'): string[] {
  return judgeAuditReport(output, { [KNOWN]: reason }).map(({ status }) => status)
}

/** Judges a report in which a package has advisories with these titles, using the project's accepted advisories. */
function judgeTitles(name: string, ...titles: string[]): string[] {
  const via = titles.map((title, index) => ({ name, title, url: `https://github.com/advisories/${UNKNOWN}${index}` }))
  const report = JSON.stringify({ auditReportVersion: 2, vulnerabilities: { [name]: { via } } })
  const statuses = judgeAuditReport(report, acceptedAdvisories).map(({ status }) => status)
  return statuses.filter((status) => status !== 'obsolete')
}

describe('the audit of the dependencies', () => {
  it('accepts an advisory only with a reason', () => {
    assert.deepEqual(judge(createReport(KNOWN)), ['accepted'])
    assert.deepEqual(judge(createReport(KNOWN), ' '), ['failed'])
  })

  it('fails for a new advisory, also of the same package', () => {
    const input = createReport(KNOWN, UNKNOWN)
    const { status, stdout } = spawnSync(process.execPath, [`${ROOT}scripts/audit-report.ts`], {
      input,
      encoding: 'utf8',
    })
    assert.equal(status, 1)
    assert.match(stdout, new RegExp(`^failed: .*${UNKNOWN}`, 'm'))
  })

  it('accepts one advisory for kad-dht by its title, and fails for any other, even if that is the only one', () => {
    const name = '@libp2p/kad-dht'
    const title = `${name} through 16.4.11 Record Validation Bypass via Prototype Namespaces`
    assert.deepEqual(judgeTitles(name, title), ['accepted'])
    assert.deepEqual(judgeTitles(name, 'Another flaw'), ['failed'])
    assert.deepEqual(judgeTitles(name, title, 'Another flaw'), ['accepted', 'failed'])
    assert.deepEqual(judgeTitles(name, title, `Incomplete fix for ${title}`), ['failed', 'failed'])
    assert.deepEqual(judgeTitles('libp2p', title), ['failed'])
  })

  it('fails without a report', () => {
    for (const output of ['', '{}', '{"statusCode":503,"error":{"summary":""}}', createReport(KNOWN).slice(0, -1)]) {
      assert.deepEqual(judge(output), ['failed'])
    }
  })

  it('points out an accepted advisory that no longer applies', () => {
    assert.deepEqual(judge('{"auditReportVersion":2,"vulnerabilities":{}}'), ['obsolete'])
  })
})
