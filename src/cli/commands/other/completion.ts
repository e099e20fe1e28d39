import { Argument, type Command, type Option } from 'commander'

export const HELP = `
Completes commands, options and their allowed values when you press Tab, and file names everywhere else. It needs gossip-price
on your PATH. Run the line for your shell once, and then open a new terminal. In zsh, compinit must run earlier in ~/.zshrc.

Examples:
  printf '\\neval "$(gossip-price completion bash)"\\n' >> ~/.bashrc
  printf '\\neval "$(gossip-price completion zsh)"\\n' >> ~/.zshrc
  gossip-price completion fish > ~/.config/fish/completions/gossip-price.fish`

/**
 * Each script passes the words typed so far to the hidden command `completion suggest`, so a saved script stays correct after an
 * upgrade. If there are no suggestions, the shell completes file names.
 */
const SCRIPTS = {
  bash: `_gossip_price() {
  local value description
  COMPREPLY=()
  while IFS=$'\\t' read -r value description; do
    [[ -n $value ]] && COMPREPLY+=("$value")
  done <<< "$(gossip-price completion suggest -- "\${COMP_WORDS[@]:1:COMP_CWORD-1}" "$2" 2>/dev/null)"
}
complete -o default -F _gossip_price gossip-price
`,
  zsh: `#compdef gossip-price
_gossip_price() {
  local output=$(gossip-price completion suggest -- "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)
  if [[ -z $output ]]; then
    compset -P '--*='
    _files
    return
  fi
  local -a suggestions=("\${(@f)\${output//$'\\t'/:}}")
  _describe gossip-price suggestions
}
if [[ $funcstack[1] == _gossip-price ]]; then _gossip_price; else compdef _gossip_price gossip-price; fi
`,
  fish: `function __gossip_price_suggest
  set -l words (commandline -opc)
  set -e words[1]
  set -l current (commandline -ct)
  set -g __gossip_price_suggestions (gossip-price completion suggest -- $words "$current" 2>/dev/null)
  set -q __gossip_price_suggestions[1]
end
complete -c gossip-price -e
complete -c gossip-price -n __gossip_price_suggest -f -a '$__gossip_price_suggestions'
`,
} as const

interface Suggestion {
  readonly value: string
  readonly description?: string
}

/** `gossip-price completion` prints a shell's completion script. Its hidden subcommand `suggest` computes the completions. */
export function register(command: Command): void {
  command
    .usage('<shell>')
    .addArgument(new Argument('<shell>', 'your shell').choices(Object.keys(SCRIPTS)))
    .action((shell: keyof typeof SCRIPTS) => {
      process.stdout.write(SCRIPTS[shell])
    })

  command
    .command('suggest', { hidden: true })
    .argument('<words...>', 'the arguments typed so far; the last one is being completed')
    .action((words: readonly string[]) => {
      const suggestions = suggest(command.parent ?? command, words)
      process.stdout.write(suggestions.map(formatSuggestion).join(''))
    })
}

/** The scripts expect one suggestion per line, with a tab before the optional description. */
function formatSuggestion({ value, description }: Suggestion): string {
  return description === undefined ? `${value}\n` : `${value}\t${description}\n`
}

/** Returns the possible completions of the last word. */
function suggest(program: Command, words: readonly string[]): readonly Suggestion[] {
  const currentWord = words.at(-1) ?? ''
  // Bash splits --rule=close into three words, so we drop the equals sign.
  const previousWords = words.slice(0, -1).filter((word) => word !== '=')
  const { command, pendingOption } = parseTypedWords(program, previousWords)
  return listCandidates(command, pendingOption, currentWord).filter(({ value }) => value.startsWith(currentWord))
}

/** Finds the command that the words select, and the option that is still waiting for its value, if any. */
function parseTypedWords(
  program: Command,
  words: readonly string[],
): { readonly command: Command; readonly pendingOption: Option | undefined } {
  let command = program
  let pendingOption: Option | undefined
  for (const word of words) {
    if (pendingOption !== undefined) {
      pendingOption = undefined
      continue
    }
    // In commander, `required` means that the option takes a value, not that the option is mandatory.
    pendingOption = command.options.find(({ long, required }) => long === word && required)
    command = command.commands.find((subcommand) => subcommand.name() === word) ?? command
  }
  return { command, pendingOption }
}

function listCandidates(
  command: Command,
  pendingOption: Option | undefined,
  currentWord: string,
): readonly Suggestion[] {
  if (pendingOption !== undefined) return listChoices(pendingOption)

  const help = command.createHelp()
  const options = help.visibleOptions(command)
  const optionWithValue = options.find(({ long }) => currentWord.startsWith(`${long}=`))
  if (optionWithValue !== undefined) return listChoices(optionWithValue, `${optionWithValue.long}=`)
  if (currentWord.startsWith('-')) return options.map(({ long = '', description }) => ({ value: long, description }))

  const subcommands = help
    .visibleCommands(command)
    .map((subcommand) => ({ value: subcommand.name(), description: subcommand.description() }))
  return [...subcommands, ...command.registeredArguments.flatMap((argument) => listChoices(argument))]
}

function listChoices({ argChoices = [] }: Option | Argument, prefix = ''): readonly Suggestion[] {
  return argChoices.map((choice) => ({ value: prefix + choice }))
}
