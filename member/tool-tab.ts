import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Deferred, unlessAborted } from '../src/runtime/wait.ts';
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

/** The kind of failure for each of the library's error codes. */
const FAILURES: Readonly<Record<string, Failure>> = {
  'nobody-there': 'unreachable',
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
  try {
    const opened = (tab = await BrowserTab.open(browser.devTools));
    // A crashed tab answers no call.
    const ended = new AbortController();
    const over = AbortSignal.any([signal, ended.signal]);
    const inTime = <Result>(promise: Promise<Result>): Promise<Result> =>
      unlessAborted(promise, over, reason => reason);
    const onEnd = (why: string): void => ended.abort(new Error(`The browser's tab ${why}.`));
    void browser.ended.then(() => onEnd('has ended with the browser'));
    const loaded = new Deferred<void>();
    const onReport = (report: Report): void => {
      if (report.type === 'began') loaded.reach();
      if (report.type === 'problem') loaded.fail(new Error(`The page failed: ${report.text}`));
    };
    await opened.load(pagesOf(place, pageFolder), false, { onReport, onEnd });
    await inTime(loaded.reached);
    return await work(async (method, ...args) => {
      const call = `${TOOL_NAME}(${JSON.stringify(method)}, ${JSON.stringify(args)})`;
      const answer = (await inTime(opened.evaluate(call))) as ToolAnswer;
      if ('value' in answer) return answer.value as never;
      throw new ToolError(answer);
    });
  } finally {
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
