import { pause, settlesWithin } from './bounded.ts';
import { BROWSER_SESSION, NoAnswer, type DevTools } from './devtools.ts';
import { REPORT_NAME, type Report, type Settings } from './page/report.ts';
import { ORIGIN, type Pages } from './site.ts';

/** How long a tab may take to say goodbye. */
const CLOSE_TIMEOUT_MS = 5_000;

/** Pause between two checks that a tab still answers. */
const PING_MS = 2_000;

type RemoteError = {
  readonly text: string;
  readonly exception?: { readonly description?: string };
};

export interface TabListener {
  onReport(report: Report): void;
  /** The tab has crashed or was closed; may be called twice. */
  onEnd(why: string): void;
}

/** One tab of the browser. */
export class BrowserTab {
  readonly #devTools: DevTools;
  readonly #target: string;
  readonly #session: string;
  readonly #closed: Promise<void>;

  private constructor(devTools: DevTools, target: string, session: string) {
    this.#devTools = devTools;
    this.#target = target;
    this.#session = session;
    this.#closed = new Promise(resolve => this.#on('detached', resolve));
  }

  /** Opens an empty tab. */
  static async open(devTools: DevTools): Promise<BrowserTab> {
    const { targetId } = await devTools.send<{ targetId: string }>(
      BROWSER_SESSION,
      'Target.createTarget',
      { url: 'about:blank' },
    );
    const { sessionId } = await devTools.send<{ sessionId: string }>(
      BROWSER_SESSION,
      'Target.attachToTarget',
      { targetId, flatten: true },
    );
    return new BrowserTab(devTools, targetId, sessionId);
  }

  /** Loads the site's page. `mayFound`: see `Settings`. Rejects if its server cannot be reached. */
  async load(site: Pages, mayFound: Settings['mayFound'], listener: TabListener): Promise<void> {
    this.#listen(site, listener);
    await Promise.all([
      this.send('Page.enable'),
      this.send('Runtime.enable'),
      this.send('Runtime.addBinding', { name: REPORT_NAME }),
      this.send('Page.addScriptToEvaluateOnNewDocument', { source: site.hostScript(mayFound) }),
      this.send('Fetch.enable', { patterns: [{ urlPattern: `${site.servedOrigin}/*` }] }),
    ]);
    const { errorText } = await this.send<{ errorText?: string }>('Page.navigate', {
      url: site.url,
    });
    if (errorText) throw new Error(`cannot load ${site.url}: ${errorText}`);
  }

  /** Sends a command of the DevTools protocol to this tab. */
  send<Result = unknown>(method: string, params?: object, timeoutMs?: number): Promise<Result> {
    return this.#devTools.send<Result>(this.#session, method, params, timeoutMs);
  }

  /** Evaluates an expression in the page, and awaits its result. */
  async evaluate(expression: string, timeoutMs?: number): Promise<unknown> {
    const { result, exceptionDetails } = await this.send<{
      result: { value?: unknown };
      exceptionDetails?: RemoteError;
    }>('Runtime.evaluate', { expression, awaitPromise: true, returnByValue: true }, timeoutMs);
    if (exceptionDetails) throw new Error(textOf(exceptionDetails));
    return result.value;
  }

  /** Rejects with `NoAnswer` when the page or the browser's network process hangs. Resolves when the signal fires. */
  async watch(signal: AbortSignal, timeoutMs?: number): Promise<void> {
    while (!signal.aborted) {
      await Promise.all([
        this.evaluate('0', timeoutMs),
        this.send('Network.getCookies', { urls: [`${ORIGIN}/`] }, timeoutMs),
      ]).catch((error: unknown) => {
        if (error instanceof NoAnswer) throw error; // Otherwise the page is loading, or `onEnd` reports its end.
      });
      await pause(PING_MS, signal);
    }
  }

  /** Closes the tab as a user does, so that its peers say goodbye. Never rejects. */
  async close(): Promise<void> {
    const params = { targetId: this.#target };
    const closing = this.#devTools.send(BROWSER_SESSION, 'Target.closeTarget', params);
    await settlesWithin(
      CLOSE_TIMEOUT_MS,
      closing.then(() => this.#closed),
    );
  }

  #on<Params>(method: string, listener: (params: Params) => unknown): void {
    this.#devTools.on(this.#session, method, listener);
  }

  #listen(site: Pages, { onReport, onEnd }: TabListener): void {
    // A command fails only when its tab or request has ended; `onEnd` reports the former.
    const tell = (method: string, params: object): void =>
      void this.send(method, params).catch(() => {});
    this.#on('detached', () => onEnd('was closed'));
    this.#on('Inspector.targetCrashed', () => onEnd('has crashed'));
    this.#on<{ payload: string }>('Runtime.bindingCalled', ({ payload }) => {
      onReport(JSON.parse(payload) as Report);
    });
    this.#on<{ exceptionDetails: RemoteError }>('Runtime.exceptionThrown', event => {
      onReport({ type: 'problem', text: `uncaught ${textOf(event.exceptionDetails)}` });
    });
    this.#on<{ type: string; args: { value?: unknown; description?: string }[] }>(
      'Runtime.consoleAPICalled',
      ({ type, args }) => {
        const text = args.map(({ value, description }) => description ?? String(value)).join(' ');
        if (site.isApplication) onReport({ type: 'problem', text: `console.${type}: ${text}` });
        // The browser would keep every logged object for an inspector, for as long as the tab lives.
        tell('Runtime.discardConsoleEntries', {});
      },
    );
    // An open dialog stops the page, and with it the peer.
    this.#on<{ type: string }>('Page.javascriptDialogOpening', ({ type }) => {
      tell('Page.handleJavaScriptDialog', { accept: type === 'beforeunload' });
    });
    this.#on<{ requestId: string; request: { url: string }; resourceType: string }>(
      'Fetch.requestPaused',
      async ({ requestId, request, resourceType }) => {
        const file = await site.read(request.url);
        if (file === null && resourceType === 'Script') {
          onReport({
            type: 'problem',
            text: `the application's folder has no ${new URL(request.url).pathname}`,
          });
        }
        tell('Fetch.fulfillRequest', {
          requestId,
          responseCode: file === null ? 404 : 200,
          responseHeaders: [{ name: 'content-type', value: file?.type ?? 'text/plain' }],
          body: file?.body.toString('base64') ?? '',
        });
      },
    );
  }
}

function textOf({ text, exception }: RemoteError): string {
  return exception?.description ?? text;
}
