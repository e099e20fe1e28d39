// Valid OpenAPI can still break code generators. test/release/generated-client.test.ts runs a real one.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Contract } from '../../helpers/api/api-contract.ts'
import { startApi } from '../../helpers/api/test-api.ts'

type JsonObject = Readonly<Record<string, unknown>>

interface Schema {
  readonly title?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
}

const FORBIDDEN: Readonly<Record<string, (value: JsonObject) => boolean>> = {
  'alternatives, for which Java and Go do not compile': (value) => 'anyOf' in value || 'oneOf' in value,
  'constant boolean, which breaks Python or Java': (value) => typeof value['const'] === 'boolean',
  'integer of 32 bits': ({ type, format }) => [type].flat().includes('integer') && format !== 'int64',
  'object that rejects the fields of later releases': ({ additionalProperties }) => additionalProperties === false,
  "empty schema, which hides the types of a response's other formats": ({ schema }) => JSON.stringify(schema) === '{}',
}

/** Returns the paths of all matching objects in a JSON value. */
function findPaths(value: unknown, isMatch: (value: JsonObject) => boolean, path = '#'): string[] {
  if (typeof value !== 'object' || value === null) return []
  const nested = Object.entries(value).flatMap(([key, child]) => findPaths(child, isMatch, `${path}/${key}`))
  return isMatch(value as JsonObject) ? [path, ...nested] : nested
}

/** Generators name a nested object after its parent and its field, unless it has a title. */
function listClassNames({ title, properties, items }: Schema, defaultName: string): string[] {
  if (items !== undefined) return listClassNames(items, `${defaultName}Inner`)
  if (properties === undefined) return []
  const name = title ?? defaultName
  const nested = Object.entries(properties).flatMap(([field, schema]) => listClassNames(schema, name + field))
  return [name.toLowerCase(), ...nested]
}

it('the OpenAPI document suits code generators', async (t) => {
  const { request } = await startApi(t)
  const document = (await request('/openapi.json')).json() as { components: { schemas: Record<string, Schema> } }

  for (const [construct, isMatch] of Object.entries(FORBIDDEN)) {
    await t.test(`it has no ${construct}`, () => assert.deepEqual(findPaths(document, isMatch), []))
  }

  await t.test('no two classes get the same name', () => {
    const names = Object.entries(document.components.schemas).flatMap(([name, schema]) => listClassNames(schema, name))
    const duplicates = names.filter((name, index) => names.indexOf(name) !== index)
    assert.deepEqual(duplicates, [])
  })

  await t.test('our contract tests reject an undocumented field, although the document allows it', async () => {
    const contract = new Contract(document)
    const response = await request('/v1/network')
    contract.check('/v1/network', response)
    const json = () => ({ ...(response.json() as object), undocumented: 1 })
    assert.throws(() => contract.check('/v1/network', { ...response, json }), /additional properties/)
  })
})
