import { writeFile } from 'node:fs/promises'
import { PROBLEMS, type Severity, listCodes } from '../src/lib/problem-definitions.ts'

const INTRODUCTION = `[All pages of the manual](README.md)

# Problem codes

<!-- Generated from src/lib/problem-definitions.ts by "npm run docs:problems". -->

\`gossip-price health\`, \`status\` and the dashboard describe a node's current problems. The log reports when each begins and ends, with its
code in the field \`problem\`. In between, the metric \`gp_problem\` is 1 for that code.
`

function renderSection(severity: Severity, title: string, effect: string): string {
  const rows = listCodes(severity).map(
    (code) => `| \`${code}\` | ${PROBLEMS[code].meaning} | ${PROBLEMS[code].remedy} |`,
  )
  return [`## ${title}`, '', effect, '', '| Code | Meaning | What to do |', '| --- | --- | --- |', ...rows, ''].join(
    '\n',
  )
}

/** The contents of docs/problems.md. */
export function renderProblemsPage(): string {
  return [
    INTRODUCTION,
    renderSection(
      'not-ready',
      'Not ready',
      'These fail the [health checks](monitoring.md#health-endpoints) `/readyz` and `/healthz`.',
    ),
    renderSection('unhealthy', 'Unhealthy', 'These fail only `/healthz`.'),
    renderSection('warning', 'Warnings', 'These fail no check.'),
  ].join('\n')
}

if (import.meta.main) {
  await writeFile(new URL('../docs/problems.md', import.meta.url), renderProblemsPage())
  process.stdout.write('docs/problems.md\n')
}
