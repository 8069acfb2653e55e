/** The URL, or null if the text is none. `URL.parse` and `URL.canParse` are newer than the supported browsers. */
export function parseUrl(text: string, base?: string): URL | null {
  try {
    return new URL(text, base);
  } catch {
    return null;
  }
}
