import { el, getElement, patchChildren, setAttributes, showText } from './dom.ts'

/** Shows the selected pair as a heading, or as a dropdown if the network has several pairs. */
export function showPairs(pairs: readonly string[], selectedPair: string): void {
  const hasSeveralPairs = pairs.length > 1
  showText('pair-name', formatPair(selectedPair), { class: hasSeveralPairs && 'visually-hidden' })

  const dropdown = getElement('pair', HTMLSelectElement)
  dropdown.hidden = !hasSeveralPairs
  patchChildren(dropdown, ...pairs.map((pair) => el('option', { value: pair }, formatPair(pair))))
  if (dropdown.value !== selectedPair) dropdown.value = selectedPair
}

function formatPair(pair: string): string {
  return pair.replace('-', ' / ')
}

/** Fills in the large price. The stylesheet uses `state` to gray it out or strike it through. */
export function showPrice(
  state: 'current' | 'old' | 'lost' | 'none' | 'invalid' | 'unchecked',
  { currency, amount, age }: Readonly<Record<'currency' | 'amount' | 'age', string>>,
): void {
  // The stylesheet uses the length to give long prices a smaller font.
  setAttributes(getElement('newest'), { 'data-state': state, '--length': currency.length + amount.length })
  showText('currency', currency)
  showText('amount', amount)
  showText('age', age)
}
