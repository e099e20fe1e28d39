/** Encodes a URL's user and password for basic authentication. */
export function encodeCredentials({ username, password }: URL): string {
  return Buffer.from(`${decodeUrlComponent(username)}:${decodeUrlComponent(password)}`).toString('base64')
}

/** Decodes a URL component, or returns it unchanged if its percent-encoding is invalid. */
export function decodeUrlComponent(component: string): string {
  try {
    return decodeURIComponent(component)
  } catch {
    return component
  }
}
