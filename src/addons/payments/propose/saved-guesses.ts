// Release 2.0 let a known word decide even if it was only a part of a header or a cell, as in "Not paid", and its mappings contain
// those guesses. Most of them are right and have to keep their total, so they only get a caution.

import { formatList } from '../../../lib/text.ts'
import { requireColumn } from '../files/columns.ts'
import type { Mapping } from '../mapping/mapping.ts'
import type { MappingDraft } from '../mapping/questions.ts'
import { findFlagLabels } from '../mapping/read-types.ts'
import { isClearFlag, isPartlyKnown } from './type-columns.ts'
import type { TypeDraft } from './type-draft.ts'

const ADVICE = 'To review that, read the file without the mapping'

export function warnAboutSavedGuesses(types: readonly TypeDraft[], draft: MappingDraft, mapping: Mapping): void {
  const { listsAllTypes = false, ignore } = draft.preset ?? {}
  if (mapping.export !== undefined || !listsAllTypes || ignore !== undefined) return

  for (const { column: id, read, isPreset, rowsByValue, userValues } of types) {
    if (!isPreset || id === undefined) continue
    const column = requireColumn(draft.columns, id)
    const labels = findFlagLabels(column)
    if (read === 'flag' && labels !== undefined && !isClearFlag(column)) {
      draft.cautions.push(`the saved mapping takes a yes under "${id}" to mean "${labels.yes}". ${ADVICE}`)
    }

    const guesses = [...rowsByValue.keys()].filter((value) => isPartlyKnown(value) && !userValues.has(value))
    if (read === undefined && guesses.length > 0) {
      const values = formatList(guesses.map((value) => `"${value}"`))
      draft.cautions.push(`the saved mapping may have guessed what ${values} under "${id}" means. ${ADVICE}`)
    }
  }
}
