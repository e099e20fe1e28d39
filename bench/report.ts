import os from 'node:os'
import process from 'node:process'
import { createColors } from 'picocolors'
import { supportsColor } from '../src/cli/output/terminal.ts'

/** One line of the result. */
export interface Measurement {
  readonly name: string
  readonly unit: 'CPU s' | 'CPU ms' | 'ms' | 'kB' | 'MB' | '%' | 'per s' | ''
  /** The value of this version, then that of the other one, if there is one. */
  readonly values: readonly number[]
  /** The value to stay at or below, or with `atLeast` the one to reach. */
  readonly target?: number
  readonly atLeast?: boolean
  readonly note?: string
}

export interface SectionResult {
  readonly section: string
  readonly measurements: readonly Measurement[]
  /** Why the section could not be measured. */
  readonly error?: string
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2
}

/** The measured machine; figures of different machines cannot be compared. */
export function describeMachine(): string {
  const cpus = os.cpus()
  const load = os.loadavg()[0]?.toFixed(1)
  return `${cpus[0]?.model.trim() ?? 'unknown CPU'}, ${cpus.length} cores, Node ${process.version}, load average ${load}`
}

const colours = createColors(supportsColor(process.stdout))
const WIDTHS = { name: 46, value: 13, target: 15 }

export function formatHeader(hasOther: boolean): string {
  const other = hasOther ? `${'other'.padStart(WIDTHS.value)}${'ratio'.padStart(8)}` : ''
  return `${' '.repeat(WIDTHS.name)}${'value'.padStart(WIDTHS.value)}${'target'.padStart(WIDTHS.target)}${other}\n`
}

export function formatSection({ section, measurements, error }: SectionResult): string {
  const lines = [colours.bold(section), ...measurements.map(formatLine)]
  if (error !== undefined) lines.push(colours.red(`  not measured: ${error}`))
  return `${lines.join('\n')}\n`
}

function formatLine({ name, unit, values, target, atLeast = false, note }: Measurement): string {
  const [value = Number.NaN, other] = values
  const text = `${formatNumber(value)} ${unit}`.trim().padStart(WIDTHS.value)
  const isMet = target === undefined || (atLeast ? value >= target : value <= target)
  const limit = target === undefined ? '' : `${atLeast ? '≥' : '≤'} ${formatNumber(target)} ${isMet ? '✓' : '✗'}`
  const comparison =
    other === undefined ? '' : `${formatNumber(other).padStart(WIDTHS.value)}${(value / other).toFixed(2).padStart(8)}`
  const colour = target === undefined ? String : isMet ? colours.green : colours.red
  return `  ${name.padEnd(WIDTHS.name - 2)}${text}${colour(limit.padStart(WIDTHS.target))}${comparison}  ${colours.dim(note ?? '')}`.trimEnd()
}

function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return '–'
  return value.toLocaleString('en', value >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 })
}
