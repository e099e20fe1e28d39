import os from 'node:os'
import process from 'node:process'
import { createColors } from 'picocolors'
import { supportsColor } from '../src/cli/output/terminal.ts'

/** One line of the report. */
export interface Measurement {
  readonly name: string
  readonly unit: 'CPU s' | 'CPU ms' | 'ms' | 'kB' | 'MB' | '%' | 'per s' | ''
  /** This version's value, followed by the other version's value with `--compare`. */
  readonly values: readonly number[]
  /** The maximum acceptable value, or the minimum if `atLeast` is set. */
  readonly target?: number | undefined
  readonly atLeast?: boolean
  readonly note?: string
}

export interface SectionResult {
  readonly section: string
  readonly measurements: readonly Measurement[]
  /** Why the section could not be measured. */
  readonly error?: string
}

export function computeMedian(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  const lower = sorted[Math.floor(middle)] ?? Number.NaN
  const upper = sorted[Math.ceil(middle)] ?? Number.NaN
  return (lower + upper) / 2
}

/** Describes the machine for the top of the report, because figures from different machines can't be compared. */
export function describeMachine(): string {
  const cpus = os.cpus()
  const model = cpus[0]?.model.trim() ?? 'unknown CPU'
  const load = os.loadavg()[0]?.toFixed(1)
  return `${model}, ${cpus.length} cores, Node ${process.version}, load average ${load}`
}

const colors = createColors(supportsColor(process.stdout))
const WIDTHS = { name: 46, value: 13, target: 15, ratio: 8 }

export function formatHeader(isComparison: boolean): string {
  let header = ' '.repeat(WIDTHS.name) + 'value'.padStart(WIDTHS.value) + 'target'.padStart(WIDTHS.target)
  if (isComparison) header += 'other'.padStart(WIDTHS.value) + 'ratio'.padStart(WIDTHS.ratio)
  return `${header}\n`
}

export function formatSection({ section, measurements, error }: SectionResult): string {
  const lines = [colors.bold(section), ...measurements.map(formatLine)]
  if (error !== undefined) lines.push(colors.red(`  not measured: ${error}`))
  return `${lines.join('\n')}\n`
}

function formatLine(measurement: Measurement): string {
  const { name, unit, values, note } = measurement
  const [value = Number.NaN, otherValue] = values

  let line = `  ${name}`.padEnd(WIDTHS.name)
  line += `${formatNumber(value)} ${unit}`.trim().padStart(WIDTHS.value)
  line += formatTarget(value, measurement)
  if (otherValue !== undefined) {
    line += formatNumber(otherValue).padStart(WIDTHS.value)
    line += (value / otherValue).toFixed(2).padStart(WIDTHS.ratio)
  }
  if (note !== undefined) line += `  ${colors.dim(note)}`
  return line.trimEnd()
}

function formatTarget(value: number, { target, atLeast = false }: Pick<Measurement, 'target' | 'atLeast'>): string {
  if (target === undefined) return ' '.repeat(WIDTHS.target)

  const limit = `${atLeast ? '≥' : '≤'} ${formatNumber(target)}`
  const isMet = atLeast ? value >= target : value <= target
  if (isMet) return colors.green(`${limit} ✓`.padStart(WIDTHS.target))
  return colors.red(`${limit} ✗`.padStart(WIDTHS.target))
}

function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return '–'
  if (value >= 100) return value.toLocaleString('en', { maximumFractionDigits: 0 })
  return value.toLocaleString('en', { maximumSignificantDigits: 3 })
}
