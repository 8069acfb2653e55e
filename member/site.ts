import { readFileSync } from 'node:fs';
import { basename, dirname, extname, join, sep } from 'node:path';
import { librariesIn } from './libraries.ts';
import { REPORT_NAME, SETTINGS_NAME, type Settings } from './page/report.ts';

/**
 * The origin of pages that this command serves; the browser's stores belong to it, so it must never change. Browsers
 * treat names below localhost as secure, and do not look them up.
 */
export const ORIGIN = 'http://member.localhost';

/** The command's own files; all other paths are the application's. */
export const OWN_PATH = '/.tabring/';

/** The types that browsers insist on. */
const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css',
  '.htm': 'text/html; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.json': 'application/json',
  '.mjs': 'text/javascript',
  '.wasm': 'application/wasm',
};

/** The application's code that tabs run: a page that joins by itself, or a module that is given the ring. */
export type Application =
  | { readonly type: 'url'; readonly url: string }
  | { readonly type: 'page' | 'module'; readonly path: string };

export type SiteFile = { readonly type: string; readonly body: Buffer };

/** What a tab loads. Files are handed to the browser directly, so no port is opened for them. */
export interface Pages {
  readonly url: string;
  readonly origin: string;
  /** The origin whose requests `read` answers. */
  readonly servedOrigin: string;
  /** Whether tabs run code of the application. */
  readonly isApplication: boolean;
  /** The script that runs before the page's own scripts. */
  hostScript(mayFound: Settings['mayFound']): string;
  /** The file at a URL of `servedOrigin`; null if there is none. Never rejects. */
  read(url: string): SiteFile | null | Promise<SiteFile | null>;
}

/** The pages of the always-on peer. */
export class Site implements Pages {
  readonly url: string;
  readonly origin: string;
  readonly servedOrigin = ORIGIN;
  readonly isApplication: boolean;
  readonly #hostCode: string;
  readonly #settings: Omit<Settings, 'mayFound'>;
  readonly #ownFolder: string;
  readonly #applicationFolder: string | null;

  /** `ownFolder`: the library's build for browsers, which has the files of `page/` in `member/`. */
  constructor(
    ownFolder: string,
    application: Application | null,
    given: Omit<Settings, 'module' | 'mayFound'>,
  ) {
    const file = application?.type === 'url' ? null : application;
    const fileUrl = file && `${ORIGIN}/${encodeURIComponent(basename(file.path))}`;
    const pageUrl = file?.type === 'page' ? fileUrl : null;
    this.url = application?.type === 'url' ? application.url : (pageUrl ?? ORIGIN + OWN_PATH);
    this.origin = new URL(this.url).origin;
    this.isApplication = application !== null;
    this.#ownFolder = ownFolder;
    this.#applicationFolder = file && dirname(file.path);
    this.#settings = { ...given, module: file?.type === 'module' ? fileUrl : null };
    this.#hostCode = readFileSync(join(ownFolder, 'member/host.js'), 'utf8');
  }

  hostScript(mayFound: Settings['mayFound']): string {
    return hostScript(this.#hostCode, this.origin, { ...this.#settings, mayFound });
  }

  read(url: string): SiteFile | null {
    const { pathname } = new URL(url);
    if (pathname === OWN_PATH) {
      return { type: 'text/html', body: Buffer.from(ownPage(this.#ownFolder)) };
    }
    return pathname.startsWith(OWN_PATH)
      ? readBelow(this.#ownFolder, pathname.slice(OWN_PATH.length))
      : readBelow(this.#applicationFolder, pathname);
  }
}

/** The page that joins, and runs the application's module. */
function ownPage(ownFolder: string): string {
  const imports = Array.from(librariesIn(ownFolder), ([name, file]) => [name, OWN_PATH + file]);
  return `<!doctype html>
<title>tabring member</title>
<link rel="icon" href="data:," />
<script type="importmap">${JSON.stringify({ imports: Object.fromEntries(imports) })}</script>
<script type="module" src="${OWN_PATH}member/main.js"></script>`;
}

/** The script runs in every frame, and after redirects: only the page itself gets the secret and the way to report. */
function hostScript(code: string, origin: string, settings: Settings): string {
  return `if (window === top && location.origin === ${JSON.stringify(origin)}) {
    const ${SETTINGS_NAME} = ${JSON.stringify(settings)};
    ${code}
  }
  delete window.${REPORT_NAME};`;
}

export function readBelow(folder: string | null, encodedPath: string): SiteFile | null {
  if (folder === null) return null;
  try {
    const path = join(folder, decodeURIComponent(encodedPath));
    if (!path.startsWith(join(folder, sep))) return null;
    return { type: TYPES[extname(path)] ?? 'application/octet-stream', body: readFileSync(path) };
  } catch {
    return null; // Malformed, missing or unreadable: the page gets 404.
  }
}
