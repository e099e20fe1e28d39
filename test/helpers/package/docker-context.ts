import { readRepositoryFile } from '../documents.ts'

const TRANSLATIONS: Readonly<Record<string, string>> = { '**/': '(?:.*/)?', '*': '[^/]*', '.': '\\.' }

const RULES = readRepositoryFile('.dockerignore')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .map((line) => ({ includes: line.startsWith('!'), pattern: toRegExp(line.replace(/^!/, '')) }))

/** Unlike in a shell, `*` also matches hidden files. A pattern for a directory matches everything below it. */
function toRegExp(pattern: string): RegExp {
  const source = pattern.replaceAll(/\*\*\/|[*.]/g, (token) => TRANSLATIONS[token] ?? token)
  return new RegExp(`^${source}(?:/|$)`)
}

/** Whether the Dockerfile can copy a file. As in Docker, the last matching line of `.dockerignore` decides. */
export function isInDockerContext(path: string): boolean {
  return RULES.findLast(({ pattern }) => pattern.test(path))?.includes ?? true
}
