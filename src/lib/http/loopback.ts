/** Whether a URL points to this machine. Requests to such a URL must bypass any proxy, which couldn't reach it. */
export function isLoopback({ hostname }: Pick<URL, 'hostname'>): boolean {
  return /^(?:localhost|\[::1\]|127(?:\.\d{1,3}){3})$/.test(hostname)
}
