// Sorts a node's problems into the fields of the API, from which `health`, `status` and the dashboard read them.

import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import { PROBLEMS, type ProblemCode, type Severity } from '../../lib/problem-definitions.ts'
import { toSentence } from '../../lib/text.ts'
import type { Problem } from '../monitoring/health/problems.ts'

type HealthJson = ApiJson<'Health'>

const WARNINGS_WITH_OWN_FIELD: ReadonlySet<ProblemCode> = new Set(['signer-offline', 'signer-inactive'])

export function toHealthJson(problems: readonly Problem[]): HealthJson {
  const notReady = filterBySeverity(problems, 'not-ready')
  const unhealthy = filterBySeverity(problems, 'unhealthy')
  const inactive = problems.filter(({ code }) => code === 'not-signing' || code === 'signer-inactive')
  const offline = problems.find(({ code }) => code === 'signer-offline')
  return {
    ready: notReady.length === 0,
    sentences: notReady.map(({ reason }) => toSentence(reason)),
    codes: notReady.map(({ code }) => code),
    healthy: notReady.length === 0 && unhealthy.length === 0,
    problems: unhealthy.map(({ code, pairs = [], reason }) => ({ code, pairs, sentence: toSentence(reason) })),
    notSigning: inactive.flatMap(toNotSigningJson),
    ...(offline && { offline: toOfflineJson(offline) }),
  }
}

/** Whether a problem is one of the warnings that the API lists in `requests` instead of in `health`. */
export function isOperatorRequest({ code }: Problem): boolean {
  return PROBLEMS[code].severity === 'warning' && !WARNINGS_WITH_OWN_FIELD.has(code)
}

function filterBySeverity(problems: readonly Problem[], severity: Severity): readonly Problem[] {
  return problems.filter(({ code }) => PROBLEMS[code].severity === severity)
}

function toNotSigningJson({ signers = [], pairs = [], reason }: Problem): HealthJson['notSigning'] {
  return signers.map((signer) => ({ signer, pairs, sentence: toSentence(reason) }))
}

function toOfflineJson({ signers = [], spareSigners = 0, reason }: Problem): NonNullable<HealthJson['offline']> {
  return { signers, spareSigners, sentence: toSentence(reason) }
}
