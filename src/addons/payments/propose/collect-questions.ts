import { getOrInsert } from '../../../lib/memoize.ts'
import { formatList } from '../../../lib/text.ts'
import { type Answers, type Question, getSheetPrefix } from '../mapping/questions.ts'
import type { MappingProposal } from './propose-mapping.ts'

/**
 * The options that determine which rows and types a sheet has. Questions about types have to wait for them, because an answer about
 * an incomplete list of types would skip the types that appear later.
 */
const ROW_OPTIONS: readonly Question['option'][] = ['amount', 'asset', 'otherSide']
const TYPE_OPTIONS: readonly Question['option'][] = ['types', 'sent', 'treat', 'row']

/** Returns each distinct question that can be answered now, prefixed with the names of the sheets that raise it. */
export function collectQuestions(proposals: readonly MappingProposal[], answers: Answers): readonly Question[] {
  const openOptions = new Set(proposals.flatMap(({ questions }) => questions.map(({ option }) => option)))
  const waitingOptions = ROW_OPTIONS.some((option) => openOptions.has(option)) ? [...TYPE_OPTIONS] : []
  if (openOptions.has('amount') || openOptions.has('asset')) waitingOptions.push('otherSide', 'unit')
  const hasSeveralLayouts = new Set(proposals.map(({ result }) => result.mapping.header?.join())).size > 1

  const distinct = new Map<string, { readonly question: Question; readonly sheetNames: Set<string> }>()
  for (const { result, questions } of proposals) {
    for (const raised of questions.filter(({ option }) => !waitingOptions.includes(option))) {
      // Sheets with the same header, such as one per month, share their answers about columns and types.
      const isLayoutSpecific = hasSeveralLayouts && (raised.kind === 'column' || TYPE_OPTIONS.includes(raised.option))
      const isSheetSpecific = isLayoutSpecific || raised.option === 'unit' || raised.answers.includes('all')
      const question = isSheetSpecific ? addPrefix(raised, getSheetPrefix(result)) : raised
      const entry = getOrInsert(distinct, JSON.stringify(question), () => ({ question, sheetNames: new Set<string>() }))
      entry.sheetNames.add(result.name)
    }
  }

  const questions = Array.from(distinct.values(), ({ question, sheetNames }) => {
    const names = formatList([...sheetNames])
    return addEarlierAnswer(names === '' ? question : { ...question, text: `${names}: ${question.text}` }, answers)
  })

  // All sheets share one proof, which has a single time zone.
  const timeZones = [...new Set(proposals.map(({ result }) => result.timeZone))]
  if (timeZones.length > 1) {
    questions.push({ option: 'timezone', text: 'choose the time zone of the result', answers: timeZones })
  }
  return questions
}

function addPrefix(question: Question, prefix: string): Question {
  const hasPrefix = question.option === 'row' || question.answers.every((answer) => answer.startsWith(prefix))
  if (hasPrefix) return question
  return { ...question, answers: question.answers.map((list) => list.replace(/^|,/g, (comma) => comma + prefix)) }
}

/** Explains why a question has come back. A new answer replaces the earlier one, so the choices include that if it is a list. */
function addEarlierAnswer(question: Question, allAnswers: Answers): Question {
  const { option, kind, answers } = question
  const earlier = allAnswers[option]
  if (typeof earlier !== 'string') return question

  const text = `the answer "${earlier}" does not cover the following: ${question.text}`
  if (kind === 'several') return { ...question, text, answers: [...new Set([...earlier.split(','), ...answers])] }
  const acceptsList = kind === 'column' || option === 'sent' || option === 'unit'
  if (!acceptsList) return { ...question, text }
  const newAnswers = answers.filter((answer) => !earlier.split(',').includes(answer))
  return { ...question, text, answers: newAnswers.map((answer) => `${earlier},${answer}`) }
}
