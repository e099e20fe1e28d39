/**
 * Rearranges genuine JSON documents. Random bytes never match a hash or a signature, so a forger reuses parts that were really
 * signed, in places where they don't belong. These mutations know nothing about proofs.
 */
import { isObject } from '../../src/lib/json.ts'
import type { Random } from './random.ts'

type Container = Record<string, unknown>

/** The position of a value in a document. */
interface Slot {
  readonly parent: Container
  readonly key: string
  /** The name of the field, with `[]` for each level of lists. Values with the same shape can replace each other. */
  readonly shape: string
}

/** The distinct values in some documents as JSON, by shape. */
export type Parts = ReadonlyMap<string, readonly string[]>

/** @param borrow - returns a genuine value with the slot's shape */
type Step = (slot: Slot, borrow: () => unknown, random: Random) => void

const replace: Step = ({ parent, key }, borrow) => {
  parent[key] = borrow()
}
const insert: Step = ({ parent, key }, borrow) => {
  if (Array.isArray(parent)) parent.splice(Number(key), 0, borrow())
}
const addFields: Step = ({ parent, key }, borrow) => {
  parent[key] = Object.assign({}, borrow(), parent[key])
}
const remove: Step = ({ parent, key }) => {
  if (Array.isArray(parent)) parent.splice(Number(key), 1)
  else delete parent[key]
}
const duplicate: Step = ({ parent, key }, _borrow, random) => {
  if (Array.isArray(parent)) parent.splice(random.below(parent.length + 1), 0, structuredClone(parent[key]))
}
const empty: Step = ({ parent, key }, _borrow, random) => {
  parent[key] = random.pick<unknown>([[], [], null, ''])
}
const wrap: Step = ({ parent, key }) => {
  parent[key] = [parent[key]]
}
const changeType: Step = ({ parent, key }) => {
  const value = parent[key]
  parent[key] = typeof value === 'string' ? Number(value) : JSON.stringify(value)
}

const STEPS = [replace, replace, replace, insert, addFields, remove, duplicate, empty, wrap, changeType] as const

/** How much more often a step goes to an object or a list than to a single value, which is usually one of many hashes. */
const CONTAINER_WEIGHT = 4
const DESCEND_PROBABILITY = 2 / 3

export function collectParts(documents: readonly object[]): Parts {
  const slots = documents.flatMap((document) => listSlotsDeeply(document as Container, ''))
  const parts = new Map<string, readonly string[]>()
  for (const [shape, shapeSlots] of Map.groupBy(slots, (slot) => slot.shape)) {
    parts.set(shape, [...new Set(shapeSlots.map(({ parent, key }) => JSON.stringify(parent[key])))])
  }
  return parts
}

/** Returns a copy of a document with one random change. */
export function rearrange(original: object, parts: Parts, random: Random): object {
  const document = structuredClone(original)
  const slot = pickSlot(document as Container, '', random)
  const [firstPart = 'null', ...otherParts] = parts.get(slot.shape) ?? []
  const borrow = (): unknown => JSON.parse(random.pick([firstPart, ...otherParts]))
  random.pick(STEPS)(slot, borrow, random)
  return document
}

/** Puts each genuine item into each position of one of a document's lists. Random changes rarely hit the one item that fits. */
export function* replaceEachItem(document: object, field: string, parts: Parts): Generator<object> {
  const items = (document as Container)[field]
  if (!Array.isArray(items)) return

  for (const index of items.keys()) {
    for (const part of parts.get(`${field}[]`) ?? [])
      yield { ...document, [field]: items.with(index, JSON.parse(part)) }
  }
}

function pickSlot(parent: Container, parentShape: string, random: Random): Slot {
  const slots = listSlots(parent, parentShape).flatMap((slot) => {
    return Array.from({ length: hasChildren(parent[slot.key]) ? CONTAINER_WEIGHT : 1 }, () => slot)
  })
  const slot = random.pick(slots as [Slot, ...Slot[]])
  const value = parent[slot.key]
  return hasChildren(value) && random.chance(DESCEND_PROBABILITY) ? pickSlot(value, slot.shape, random) : slot
}

function listSlots(parent: Container, parentShape: string): readonly Slot[] {
  return Object.keys(parent).map((key) => ({ parent, key, shape: Array.isArray(parent) ? `${parentShape}[]` : key }))
}

function listSlotsDeeply(parent: Container, parentShape: string): readonly Slot[] {
  return listSlots(parent, parentShape).flatMap((slot) => {
    const value = parent[slot.key]
    return hasChildren(value) ? [slot].concat(listSlotsDeeply(value, slot.shape)) : slot
  })
}

function hasChildren(value: unknown): value is Container {
  return isObject(value) && Object.keys(value).length > 0
}
