/**
 * Makes a `.drop-zone` label accept files, whether they are dropped or picked with the file input inside it.
 *
 * @param onFiles - called with at least one file. The input is cleared afterwards, so the caller must keep the files.
 */
export function initDropZone(zone: HTMLElement, onFiles: (files: readonly File[]) => void): void {
  const input = zone.querySelector('input')
  if (input === null) throw new Error('the drop zone has no file input')

  const acceptFiles = (list: FileList | null | undefined): void => {
    const files = Array.from(list ?? [])
    if (files.length > 0) onFiles(files)
  }
  input.addEventListener('change', () => {
    acceptFiles(input.files)
    // Clear the input, or the browser would ignore a file that the user edits and then picks again.
    input.value = ''
  })

  // The whole page accepts drops. Otherwise, a file that was dropped outside the zone would make the browser navigate to it.
  for (const type of ['dragover', 'dragleave', 'drop'] as const) {
    document.addEventListener(type, (event) => {
      const isForZone = !isFileInput(event.target)
      zone.classList.toggle('over', isForZone && type === 'dragover')
      if (!isForZone) return
      event.preventDefault()
      if (type === 'drop') acceptFiles(event.dataTransfer?.files)
    })
  }
}

/** Other file inputs on the page handle their own drops. The zone's own input is hidden, so it is never a drop target. */
function isFileInput(target: EventTarget | null): boolean {
  return target instanceof HTMLInputElement && target.type === 'file'
}
