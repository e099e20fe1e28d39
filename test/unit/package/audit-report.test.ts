import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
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

  it('fails without a report', () => {
    for (const output of ['', '{}', '{"statusCode":503,"error":{"summary":""}}', createReport(KNOWN).slice(0, -1)]) {
      assert.deepEqual(judge(output), ['failed'])
    }
  })

  it('points out an accepted advisory that no longer applies', () => {
    assert.deepEqual(judge('{"auditReportVersion":2,"vulnerabilities":{}}'), ['obsolete'])
  })
})
