/** Asks the TypeScript compiler for the fields of types and values. That includes the fields that only a rare situation produces. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import * as ast from 'typescript/ast'
import { API, type Checker, type Program, type Type } from 'typescript/sync'
import { ROOT } from '../documents.ts'

/** The functions that print a value as JSON, each with the index of that argument. */
const PRINTED_ARGUMENTS: ReadonlyMap<string, number> = new Map([
  ['JSON.stringify', 0],
  ['formatJsonLine', 0],
  ['printKey', 1],
  ['printPriceList', 0],
  ['printResult', 1],
])

export class SourceFields {
  readonly #api = new API({ cwd: ROOT })
  readonly #program: Program
  readonly #checker: Checker

  /** @param files - relative to the root of the repository, like all paths in this class */
  constructor(files: readonly string[]) {
    const { options } = this.#api.parseConfigFile(join(ROOT, 'tsconfig.json'))
    this.#program = this.#api.createProgram(
      files.map((file) => join(ROOT, file)),
      options,
    )
    this.#checker = this.#program.getProject().checker
  }

  [Symbol.dispose](): void {
    this.#api.close()
  }

  /** Lists the fields of a file's interfaces and classes, including inherited ones, in the form `Type.field`. */
  listDeclaredFields(file: string): string[] {
    const declarations = this.#getFile(file).statements.filter(
      (node) => ast.isInterfaceDeclaration(node) || ast.isClassDeclaration(node),
    )
    return declarations.flatMap((node) => {
      const properties = this.#checker.getPropertiesOfType(this.#checker.getTypeAtLocation(node))
      // The fields of `Error` are not ours.
      const ownProperties = properties.filter((property) => !isFromLibrary(property.valueDeclaration?.resolve()))
      return ownProperties.map(({ name }) => `${node.name?.text}.${name}`)
    })
  }

  /**
   * Lists the top-level fields of the JSON that a file prints.
   *
   * @param name - selects the functions, variables and properties of that name. For one that prints nothing, its value is used.
   */
  listPrintedFields(file: string, name?: string): string[] {
    const source = this.#getFile(file)
    const scopes = name === undefined ? [source] : listNodes(source).filter((node) => isDeclarationOf(node, name))
    const values = scopes.flatMap((scope) => {
      const printed = listNodes(scope).flatMap(getPrintedValue)
      return printed.length > 0 ? printed : listValues(scope)
    })
    return values.flatMap((value) => this.#listFields(value))
  }

  #getFile(file: string): ast.SourceFile {
    return this.#program.getSourceFile(join(ROOT, file)) ?? assert.fail(`${file} does not exist`)
  }

  /** A type such as `object` hides the fields, so this also follows the expressions that a value is made of. */
  #listFields(node: ast.Node): string[] {
    const fields = this.#listTypeFields(this.#checker.getTypeAtLocation(node))
    if (ast.isCallExpression(node) && fields.length > 0) return fields
    return [...fields, ...this.#listOrigins(node).flatMap((origin) => this.#listFields(origin))]
  }

  #listOrigins(node: ast.Node): readonly ast.Node[] {
    if (ast.isObjectLiteralExpression(node)) {
      return node.properties.filter(ast.isSpreadAssignment).map(({ expression }) => expression)
    }
    if (ast.isIdentifier(node)) return listValues(this.#checker.getSymbolAtLocation(node)?.valueDeclaration?.resolve())
    if (ast.isCallExpression(node)) return listValues(this.#checker.getResolvedSignature(node)?.declaration?.resolve())
    return []
  }

  /** The items of an array are printed one per line, so their fields count as top-level fields. */
  #listTypeFields(type: Type): string[] {
    if (type.isUnionType()) return type.getTypes().flatMap((member) => this.#listTypeFields(member))
    if (type.isTypeReference() && this.#checker.isArrayType(type)) {
      return this.#checker.getTypeArguments(type).flatMap((item) => this.#listTypeFields(item))
    }
    const properties = this.#checker.getPropertiesOfType(type)
    return properties.filter((property) => !isFromLibrary(property.valueDeclaration?.resolve())).map(({ name }) => name)
  }
}

function isFromLibrary(declaration: ast.Node | undefined): boolean {
  return /\/lib\.[\w.]+\.d\.ts$|\/@types\//.test(declaration?.getSourceFile().fileName ?? '')
}

function isDeclarationOf(node: ast.Node, name: string): boolean {
  const isDeclaration =
    ast.isFunctionDeclaration(node) || ast.isVariableDeclaration(node) || ast.isPropertyAssignment(node)
  return isDeclaration && node.name?.getText() === name
}

function getPrintedValue(node: ast.Node): readonly ast.Node[] {
  if (!ast.isCallExpression(node)) return []
  const index = PRINTED_ARGUMENTS.get(node.expression.getText())
  return index === undefined ? [] : node.arguments.slice(index, index + 1)
}

/** Lists the initializer of a variable or property, or whatever a function returns or yields. */
function listValues(declaration: ast.Node | undefined): readonly ast.Node[] {
  if (declaration === undefined) return []
  if (ast.isVariableDeclaration(declaration) || ast.isPropertyAssignment(declaration)) {
    return declaration.initializer === undefined ? [] : [declaration.initializer]
  }
  const ownNodes = listNodes(declaration, (node) => !ast.isArrowFunction(node) && !ast.isFunctionDeclaration(node))
  const results = ownNodes.filter((node) => ast.isReturnStatement(node) || ast.isYieldExpression(node))
  return results.flatMap(({ expression }) => expression ?? [])
}

/** Lists the descendants of a node. */
function listNodes(root: ast.Node, shouldEnter: (node: ast.Node) => boolean = () => true): ast.Node[] {
  const nodes: ast.Node[] = []
  root.forEachChild((child) => {
    if (shouldEnter(child)) nodes.push(child, ...listNodes(child, shouldEnter))
  })
  return nodes
}
