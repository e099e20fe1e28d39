import { type Command, Help } from 'commander'

const DEFAULT_WIDTH = 80
const MAX_WIDTH = 120

/** One line of an "Exit codes:" block: the indented code, and its meaning. */
const EXIT_CODE_LINE = /^(?<code> +\d+ +)(?<meaning>.*)$/

/**
 * Returns a function for commander's `addHelpText`, which formats the text that `--help` prints below a command's options.
 *
 * @param text - Blocks separated by empty lines. A block whose second line is indented, such as "Examples:" or "Exit codes:",
 *   keeps its line breaks. Any other block is a paragraph, and is wrapped to the width of the terminal.
 */
export function createHelpFormatter(text: string): () => string {
  const blocks = text.trim().split(/\n{2,}/)
  return () => {
    const { isTTY, columns } = process.stdout
    const width = isTTY && columns > 0 ? Math.min(columns, MAX_WIDTH) : DEFAULT_WIDTH
    return `\n${blocks.map((block) => formatBlock(block, width)).join('\n\n')}`
  }
}

/**
 * Adds a `help` subcommand, and help text to the other subcommands.
 *
 * @param texts - the text to print below each subcommand's options, keyed by the subcommand's name
 */
export function addSubcommandHelp(parent: Command, texts: Readonly<Record<string, string>>): void {
  parent.helpCommand('help [command]', 'Show help for a command')
  for (const subcommand of parent.commands) {
    const text = texts[subcommand.name()]
    if (text !== undefined) subcommand.addHelpText('after', createHelpFormatter(text))
  }
}

function formatBlock(block: string, width: number): string {
  const lines = block.split('\n')
  const isList = lines[1]?.startsWith('  ') === true
  if (!isList) return new Help().boxWrap(lines.join(' '), width)
  return lines.map((line) => formatListLine(line, width)).join('\n')
}

/** Wraps the meaning of an exit code. Examples are never wrapped, so that they can be copied. */
function formatListLine(line: string, width: number): string {
  const { code, meaning } = EXIT_CODE_LINE.exec(line)?.groups ?? {}
  if (code === undefined || meaning === undefined) return line

  const wrapped = new Help().boxWrap(meaning, width - code.length)
  return code + wrapped.replaceAll('\n', `\n${' '.repeat(code.length)}`)
}
