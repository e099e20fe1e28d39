/** Judges the output of `npm audit --json`, because npm itself can't accept an advisory. `.ci/audit` pipes it into this script. */
import process from 'node:process'
import { text } from 'node:stream/consumers'
import * as v from 'valibot'
import acceptedAdvisories from '../.ci/accepted-advisories.json' with { type: 'json' }
import { tryParseJson } from '../src/lib/text.ts'

const AdvisorySchema = v.object({ name: v.string(), title: v.string(), url: v.string() })
const ReportSchema = v.object({
  auditReportVersion: v.literal(2),
  // A string in `via` names a vulnerable dependency, which has its own entry.
  vulnerabilities: v.record(v.string(), v.object({ via: v.array(v.union([v.string(), AdvisorySchema])) })),
})

interface Finding {
  readonly status: 'accepted' | 'obsolete' | 'failed'
  readonly message: string
}

/** @param reasons - why each advisory is accepted, by its GHSA id */
export function judgeAuditReport(output: string, reasons: Readonly<Record<string, string>>): readonly Finding[] {
  const report = v.safeParse(ReportSchema, tryParseJson(output))
  if (!report.success) {
    return [{ status: 'failed', message: 'npm audit returned no report: run it by hand, and check the registry' }]
  }

  const advisories = Object.values(report.output.vulnerabilities)
    .flatMap(({ via }) => via)
    .filter((cause) => typeof cause !== 'string')
  const unusedIds = new Set(Object.keys(reasons))

  const findings: Finding[] = []
  for (const { name, title, url } of advisories) {
    const id = url.slice(url.lastIndexOf('/') + 1)
    unusedIds.delete(id)
    const reason = reasons[id]?.trim()
    if (reason) {
      findings.push({ status: 'accepted', message: `${name}: ${title} (${url}): ${reason}` })
    } else {
      const advice = 'update the package, or accept the advisory with a reason in .ci/accepted-advisories.json'
      findings.push({ status: 'failed', message: `${name}: ${title} (${url}): ${advice}` })
    }
  }
  for (const id of unusedIds) {
    findings.push({ status: 'obsolete', message: `${id}: remove it from .ci/accepted-advisories.json` })
  }
  return findings
}

if (import.meta.main) {
  const findings = judgeAuditReport(await text(process.stdin), acceptedAdvisories)
  for (const { status, message } of findings) process.stdout.write(`${status}: ${message}\n`)
  if (findings.some(({ status }) => status === 'failed')) process.exitCode = 1
}
