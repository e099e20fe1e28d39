import { encodeQR } from 'qr'
import { getOutputWidth, supportsColor } from './terminal.ts'

/** Black on white, from the part of the 256-color palette that terminal themes don't change. */
const BLACK_ON_WHITE = '\u001b[38;5;16;48;5;231m'
const RESET_COLORS = '\u001b[0m'

interface QrCode {
  /** In terminal columns. */
  readonly width: number
  readonly lines: readonly string[]
}

/** Renders a QR code that can be scanned on both dark and light terminals. Each line holds two rows of the code. */
export function renderQrCode(text: string): QrCode {
  const rows = encodeQR(text, 'raw', { ecc: 'low', border: 2 })
  const lines: string[] = []
  for (let index = 0; index < rows.length; index += 2) {
    const [upperRow = [], lowerRow = []] = rows.slice(index, index + 2)
    const blocks = upperRow.map((isUpperDark, column) => getBlockCharacter(isUpperDark, lowerRow[column] ?? false))
    lines.push(`${BLACK_ON_WHITE}${blocks.join('')}${RESET_COLORS}`)
  }
  return { width: rows.length, lines }
}

/** Returns the lines of a QR code, or no lines if standard output is too narrow for it or doesn't support color. */
export function renderQrCodeIfItFits(text: string): readonly string[] {
  const { width, lines } = renderQrCode(text)
  const canDisplay = width <= getOutputWidth(process.stdout) && supportsColor(process.stdout)
  return canDisplay ? lines : []
}

function getBlockCharacter(isUpperDark: boolean, isLowerDark: boolean): string {
  if (isUpperDark && isLowerDark) return '█'
  if (isUpperDark) return '▀'
  if (isLowerDark) return '▄'
  return ' '
}
