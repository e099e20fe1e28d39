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

type Advisory = v.InferOutput<typeof AdvisorySchema>

interface Finding {
  readonly status: 'accepted' | 'obsolete' | 'failed'
  readonly message: string
}

/**
 * @param reasons - why each advisory is accepted, by its GHSA id. npm's report has no CVE numbers, so an advisory whose
 *   id we don't know is listed as `PACKAGE: PART OF THE TITLE`. An entry that matches several advisories accepts none.
 */
export function judgeAuditReport(output: string, reasons: Readonly<Record<string, string>>): readonly Finding[] {
  const report = v.safeParse(ReportSchema, tryParseJson(output))
  if (!report.success) {
    return [{ status: 'failed', message: 'npm audit returned no report: run it by hand, and check the registry' }]
  }

  const advisories = Object.values(report.output.vulnerabilities)
    .flatMap(({ via }) => via)
    .filter((cause) => typeof cause !== 'string')
  const reasonsByUrl = new Map<string, string>()
  const unusedIds: string[] = []
  for (const [id, reason] of Object.entries(reasons)) {
    const [match, ...otherMatches] = advisories.filter((advisory) => matchesEntry(advisory, id))
    if (match === undefined) unusedIds.push(id)
    else if (otherMatches.every(({ url }) => url === match.url)) reasonsByUrl.set(match.url, reason.trim())
  }

  const findings: Finding[] = []
  for (const { name, title, url } of advisories) {
    const reason = reasonsByUrl.get(url)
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

function matchesEntry({ name, title, url }: Advisory, id: string): boolean {
  const packagePrefix = `${name}: `
  if (!id.startsWith(packagePrefix)) return url.endsWith(`/${id}`)
  return title.toLowerCase().includes(id.slice(packagePrefix.length).toLowerCase())
}

if (import.meta.main) {
  const findings = judgeAuditReport(await text(process.stdin), acceptedAdvisories)
  for (const { status, message } of findings) process.stdout.write(`${status}: ${message}\n`)
  if (findings.some(({ status }) => status === 'failed')) process.exitCode = 1
}
