import type { MappingDraft } from '../mapping/questions.ts'
import { parseTreatments } from '../mapping/treatments.ts'
import { type TypeDraft, findRows, findRowsTreatedAs, isListed, parseValueList } from './type-draft.ts'

/** Adds a caution for each value in `--types`, `--sent` and `--treat` that has rows in this sheet, but no effect on them. */
export function warnAboutUnusedAnswers(columns: readonly TypeDraft[], { answers, cautions }: MappingDraft): void {
  const skippedRows = findRowsTreatedAs(columns, 'skip')
  const sentRows = findRowsTreatedAs(columns, 'out')
  const treatments = [...parseTreatments(answers)]
  const countedValues = [
    ...Array.from(parseValueList(answers.types), (name) => ({ answer: `--types ${name}`, name, isIncoming: false })),
    ...Array.from(parseValueList(answers.sent), (name) => ({ answer: `--sent ${name}`, name, isIncoming: false })),
    ...treatments
      .filter(([, treatment]) => treatment !== 'skip')
      .map(([name, treatment]) => ({ answer: `--treat ${name}=${treatment}`, name, isIncoming: treatment === 'in' })),
  ]

  for (const { answer, name, isIncoming } of countedValues) {
    const rows = [...findRows(columns, (value, column) => isListed(new Set([name]), value, column))]
    if (rows.length === 0) continue
    if (rows.every((row) => skippedRows.has(row))) {
      cautions.push(`${answer} changes nothing, because its rows are skipped`)
    } else if (isIncoming && rows.every((row) => skippedRows.has(row) || sentRows.has(row))) {
      cautions.push(`${answer} changes nothing, because another column says that its rows were sent`)
    }
  }
}
