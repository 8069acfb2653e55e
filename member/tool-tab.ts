import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../src/core/kernel/errors.ts';
import { Deferred, unlessAborted } from '../src/runtime/wait.ts';
import { settlesWithin } from './bounded.ts';
import { BrowserTab } from './browser-tab.ts';
import { Browser } from './browser.ts';
import { CommandError, onDisk, type Failure } from './exit.ts';
import type { Report } from './page/report.ts';
import {
  SNAPSHOT_PATH,
  TOOL_NAME,
  type Connection,
  type Tool,
  type ToolAnswer,
} from './page/tool-contract.ts';
import { ORIGIN, OWN_PATH, readBelow, type Pages, type SiteFile } from './site.ts';

const PAGE = `<!doctype html>
<title>tabring member</title>
<link rel="icon" href="data:," />
<script type="module" src="${OWN_PATH}member/tool.js"></script>`;

const LOAD_TIMEOUT_MS = 60_000;
/** A backup may wait for a large file from a slow keeper. A restore is one call, however large the snapshot is. */
const CALL_TIMEOUT_MS = 600_000;
const RESTORE_TIMEOUT_MS = 24 * 3_600_000;

/** The kind of failure for each of the library's error codes. */
const FAILURES: Readonly<Record<string, Failure>> = {
  'nobody-there': 'unreachable',
  'data-away': 'unreachable',
  'signaling-invalid': 'unreachable',
  'signaling-unreachable': 'unreachable',
  timeout: 'unreachable',
  unreachable: 'unreachable',
  'no-majority': 'blocked',
  busy: 'busy',
  'store-failed': 'disk',
  'store-full': 'disk',
  'no-space': 'disk',
  damaged: 'badFile',
  truncated: 'badFile',
  'same-network': 'refused',
};

/** A failure in the page. */
export class ToolError extends CommandError {
  /** The library's error code, if it has one. */
  readonly code: string | null;

  constructor({ code, message }: { readonly code: string | null; readonly message: string }) {
    super(FAILURES[code ?? ''] ?? 'failed', message);
    this.code = code;
  }
}

export type ToolBrowser = {
  readonly executable: string;
  /** The built files of `page/`. */
  readonly pageFolder: string;
  readonly flags: readonly string[];
  /** Ends all calls of the page. */
  readonly signal: AbortSignal;
};

export type ToolPlace = {
  /** The browser's profile. */
  readonly data: string;
  /** The origin whose storage the page uses. None of its requests leave the browser. */
  readonly origin: string;
  /** Answers a request for `SNAPSHOT_PATH`; null if it cannot. */
  readSnapshot?(isStart: boolean): Promise<Buffer | null>;
};

/** Calls a method of the page. Rejects with `CommandError`. */
export type CallTool = <Method extends keyof Tool>(
  method: Method,
  ...args: Parameters<Tool[Method]>
) => Promise<Awaited<ReturnType<Tool[Method]>>>;

/** Calls the methods of the tab's page. Each call rejects with the signal's reason when it fires. */
export function toolOf(tab: BrowserTab, signal: AbortSignal): CallTool {
  return async (method, ...args) => {
    const call = `${TOOL_NAME}(${JSON.stringify(method)}, ${JSON.stringify(args)})`;
    const timeoutMs = method === 'restore' ? RESTORE_TIMEOUT_MS : CALL_TIMEOUT_MS;
    const asking = tab.evaluate(call, timeoutMs);
    const answer = (await unlessAborted(asking, signal, reason => reason)) as ToolAnswer;
    if ('value' in answer) return answer.value as never;
    throw new ToolError(answer);
  };
}

/** Runs work with a guest of the network, in a browser whose profile is removed afterwards. */
export async function withGuest<T>(
  connection: Connection,
  browser: ToolBrowser,
  work: (call: CallTool) => Promise<T>,
): Promise<T> {
  const data = await onDisk('Cannot create a temporary folder', () =>
    mkdtemp(join(tmpdir(), 'tabring-')),
  );
  try {
    return await withTool({ data, origin: ORIGIN }, browser, async call => {
      await call('join', connection).catch((cause: unknown) => {
        if (!(cause instanceof ToolError && cause.kind === 'unreachable')) throw cause;
        const text = `Cannot reach the network "${connection.network}": ${cause.message}\nCheck --network, --signaling and TABRING_SECRET, and that a peer is running.`;
        throw new ToolError({ code: cause.code, message: text });
      });
      return work(call);
    });
  } finally {
    await rm(data, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Runs work with the page of the subcommands, and then ends the browser in order. */
export async function withTool<T>(
  place: ToolPlace,
  { executable, pageFolder, flags, signal }: ToolBrowser,
  work: (call: CallTool) => Promise<T>,
): Promise<T> {
  const browser = await Browser.launch({ executable, flags, ...place });
  let tab: BrowserTab | undefined;
  // A crashed tab answers no call.
  const ended = new AbortController();
  const endWithCommand = (): void => ended.abort(signal.reason);
  signal.addEventListener('abort', endWithCommand, { signal: ended.signal });
  try {
    signal.throwIfAborted();
    const opened = await BrowserTab.open(browser.devTools);
    tab = opened;
    const onEnd = (why: string): void => ended.abort(new Error(`The browser's tab ${why}.`));
    void browser.ended.then(() => onEnd('has ended with the browser'));
    const loaded = new Deferred<void>();
    const onReport = (report: Report): void => {
      if (report.type === 'began') loaded.reach();
      if (report.type === 'problem') loaded.fail(new Error(`The page failed: ${report.text}`));
    };
    await opened.load(pagesOf(place, pageFolder), false, { onReport, onEnd });
    opened.watch(ended.signal).catch((error: unknown) => onEnd(`hangs: ${messageOf(error)}`));
    const call = toolOf(opened, ended.signal);
    const begun = unlessAborted(loaded.reached, ended.signal, reason => reason);
    if (!(await settlesWithin(LOAD_TIMEOUT_MS, begun))) onEnd('has not loaded its page');
    await begun;
    return await work(call);
  } finally {
    ended.abort();
    await tab?.close();
    await browser.close();
  }
}

function pagesOf(place: ToolPlace, pageFolder: string): Pages {
  const { origin } = place;
  const read = async (url: string): Promise<SiteFile | null> => {
    const { pathname, search } = new URL(url);
    if (pathname === OWN_PATH) return { type: 'text/html', body: Buffer.from(PAGE) };
    if (pathname !== SNAPSHOT_PATH) return readBelow(pageFolder, pathname.slice(OWN_PATH.length));
    const body = await place.readSnapshot?.(search !== '');
    return body ? { type: 'application/octet-stream', body } : null;
  };
  return {
    url: origin + OWN_PATH,
    origin,
    servedOrigin: origin,
    isApplication: false,
    hostScript: () => '',
    read,
  };
}
