import { checks, invalid } from './errors.ts';
import { BOOT_PAGE, SITE_WORKER } from './host/protocol.ts';

const NAME_BYTES_MAX = 128;
const PATH_BYTES_MAX = 1024;

/** Control characters, and halves of surrogate pairs. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}]/u;

/** The text in NFC, so that both Unicode forms of an accent are one name. */
function checkText(what: string, text: unknown, bytesMax: number): string {
  const normal = checks.text(what, typeof text === 'string' ? text.normalize() : text, bytesMax);
  if (UNPRINTABLE.test(normal)) {
    throw invalid(`${what} must not have control characters, got ${JSON.stringify(text)}`);
  }
  return normal;
}

/** The normal form of a site's name. Throws `invalid-argument`. */
export function checkName(name: unknown): string {
  return checkText('the name of a site', name, NAME_BYTES_MAX);
}

/** The normal form of a file's path. Throws `invalid-argument`. */
export function checkPath(given: unknown): string {
  const path = checkText('a path', given, PATH_BYTES_MAX);
  if (path.split('/').some(segment => ['', '.', '..'].includes(segment))) {
    throw invalid(`a path must be relative, without "." or ".." or empty parts, got "${path}"`);
  }
  if (path === BOOT_PAGE || path === SITE_WORKER) throw invalid(`the path ${path} is reserved`);
  return path;
}

/** The path that the `pathname` of a URL means, with `index.html` for a folder; null if it can mean none. */
export function pathOfUrl(pathname: string): string | null {
  try {
    // Browsers leave a lone percent sign in a link as it is.
    const segments = pathname
      .replaceAll(/%(?![\da-f]{2})/gi, '%25')
      .split('/')
      .slice(1);
    const names = segments.map(segment => decodeURIComponent(segment).normalize());
    if (names.some(name => name.includes('/'))) return null;
    return names.join('/') + (names.at(-1) === '' ? 'index.html' : '');
  } catch {
    return null; // The escapes are not UTF-8.
  }
}
