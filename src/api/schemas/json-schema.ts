import type { JsonObject } from '../../lib/json.ts'

/** JSON Schema 2020-12, with the keywords that this program reads itself. */
export interface JsonSchema extends JsonObject {
  readonly $ref?: string
  readonly description?: string
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly items?: JsonSchema
  readonly pattern?: string
  readonly minLength?: number
  readonly maxLength?: number
}

/** Describes values of the type `T`. A description that is passed to a method is that of its result. */
export class Schema<T = unknown> {
  /** Exists for the compiler only. */
  declare readonly value: T
  readonly json: JsonSchema
  readonly isOptional: boolean

  constructor(json: JsonSchema, isOptional = false) {
    this.json = json
    this.isOptional = isOptional
  }

  describe(description: string | undefined): Schema<T> {
    return description === undefined ? this : new Schema({ ...this.json, description })
  }

  orNull(description?: string): Schema<T | null> {
    return new Schema<T | null>({ ...this.json, type: [this.json['type'], 'null'] }).describe(description)
  }

  list(description?: string): Schema<readonly T[]> {
    return new Schema<readonly T[]>({ type: 'array', items: this.json }).describe(description)
  }

  /** A member that can be absent. No other method may follow. */
  optional(description?: string): Schema<T | undefined> {
    return new Schema(this.describe(description).json, true)
  }
}

type Schemas = Readonly<Record<string, Schema>>
type Optional<S extends Schemas> = { [Name in keyof S]: undefined extends S[Name]['value'] ? Name : never }[keyof S]
type Members<S extends Schemas> = { readonly [Name in keyof S]: Exclude<S[Name]['value'], undefined> }
/** `T` as one object type, as editors show it. */
type Flat<T> = { [Name in keyof T]: T[Name] } & {}

export function object<S extends Schemas>(
  ...given: readonly [members: S] | readonly [description: string, members: S]
): Schema<Flat<Omit<Members<S>, Optional<S>> & Partial<Pick<Members<S>, Optional<S>>>>> {
  const members = Object.entries(given.length === 1 ? given[0] : given[1])
  return new Schema({
    type: 'object',
    ...(given.length === 2 && { description: given[0] }),
    properties: Object.fromEntries(members.map(([name, { json }]) => [name, json])),
    required: members.filter(([, { isOptional }]) => !isOptional).map(([name]) => name),
    additionalProperties: false,
  })
}

/** An object with members of any name. */
export const record = <T>(description: string, { json }: Schema<T>): Schema<Readonly<Record<string, T>>> =>
  new Schema({ type: 'object', description, additionalProperties: json })
/** A reference to one of SCHEMAS in schemas.ts, by its name. @param _schema - the same one, for its type */
export const ref = <T>(name: string, _schema?: Schema<T>): Schema<T> =>
  new Schema({ $ref: `#/components/schemas/${name}` })
export const constant = <T>(value: T): Schema<T> => new Schema({ const: value })
/** One of some texts, or null if it is among them. */
export const oneOf = <const T extends string | null>(...values: readonly T[]): Schema<T> =>
  new Schema({ type: values.includes(null as T) ? ['string', 'null'] : 'string', enum: values })
export const matching = (pattern: string): Schema<string> => new Schema({ type: 'string', pattern })

export const string = new Schema<string>({ type: 'string' })
export const boolean = new Schema<boolean>({ type: 'boolean' })
export const text = (description: string): Schema<string> => string.describe(description)
export const count = (description: string): Schema<number> => new Schema({ type: 'integer', minimum: 0, description })
export const hash = (description: string): Schema<string> => matching('^0x[0-9a-f]{64}$').describe(description)
