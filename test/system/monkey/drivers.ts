import type { ChildProcess } from 'node:child_process';
import { BROWSER_SESSION, DevTools } from '../../../member/devtools.ts';
import { CHROMIUM_FLAGS, findChromium, ONLY_THIS_MACHINE } from '../../../scripts/chromium.ts';
import { RENDERER_PROCESS_LIMIT } from '../../../scripts/lab/browser.ts';
import { spawnChromium } from '../../../scripts/lab/lifecycle-browser.ts';
import { Firefox } from '../tabs/firefox-browser.ts';

/* Both browsers behind one interface. Playwright is not used, because it does not support the back/forward cache. */

export interface TabListener {
  onConsole(line: string): void;
  /** The page has asked before unloading. The driver accepts. */
  onDialog(): void;
}

export interface TabDriver {
  /** Awaits an expression that gives a string. It counts as a user's gesture, which a page needs to open a dialog. */
  evaluate(expression: string): Promise<string>;
  activate(): Promise<void>;
  close(): Promise<void>;
  crash?(): Promise<void>;
  /** The id of the tab's own process. No other tab may be busy meanwhile. */
  processId?(): Promise<number>;
  /** Blocks the page in a task in which the condition holds. The task ends when its process wakes from a suspension. */
  blockWhen?(condition: string): Promise<void>;
}

export interface BrowserDriver {
  /** The leader of the browser's process group. */
  readonly child: ChildProcess;
  open(url: string, listener: TabListener): Promise<TabDriver>;
}

export type Launch = (profile: string) => Promise<BrowserDriver>;

interface Evaluated {
  readonly result: { readonly value: string };
  readonly exceptionDetails?: { readonly text: string };
}

function valueOf({ result, exceptionDetails }: Evaluated): string {
  if (exceptionDetails) throw new Error(exceptionDetails.text);
  return result.value;
}

const WORK_ROUNDS_MAX = 30;

let chromiumPath: Promise<string> | undefined;

export const launchChromium: Launch = async profile => {
  const executablePath = await (chromiumPath ??= findChromium({ report: () => {} }));
  const args = [...CHROMIUM_FLAGS, ONLY_THIS_MACHINE, RENDERER_PROCESS_LIMIT];
  const { child, input, output } = spawnChromium({ executablePath, profile, args, detached: true });
  const tools = new DevTools(output, input);
  await tools.send(BROWSER_SESSION, 'Browser.getVersion');
  return { child, open: (url, listener) => openInChromium(tools, url, listener) };
};

/** The processor time of each renderer, by the id of its process. */
async function rendererSeconds(tools: DevTools): Promise<Map<number, number>> {
  const { processInfo } = await tools.send<{
    processInfo: { type: string; id: number; cpuTime: number }[];
  }>(BROWSER_SESSION, 'SystemInfo.getProcessInfo');
  const renderers = processInfo.filter(({ type }) => type === 'renderer');
  return new Map(renderers.map(({ id, cpuTime }) => [id, cpuTime]));
}

/**
 * The browser does not say which process has a tab. So the tab works for a moment, and its process shows that. The
 * browser's own renderers are busy while they start, so it works on until it has used twice the time of any other.
 */
async function findWorkingRenderer(tools: DevTools, work: () => Promise<unknown>): Promise<number> {
  const before = await rendererSeconds(tools);

  for (let round = 0; round < WORK_ROUNDS_MAX; round++) {
    await work();
    const [first, second] = [...(await rendererSeconds(tools))]
      .map(([id, seconds]) => ({ id, used: seconds - (before.get(id) ?? seconds) }))
      .sort((a, b) => b.used - a.used);
    if (first && first.used > 2 * (second?.used ?? 0)) return first.id;
  }
  throw new Error("the tab's process cannot be told from the other renderers");
}

/** What a page logs when `blockWhen` has blocked it. */
const BLOCKED = 'blocked until a suspension';

/** A blocked page takes such a gap in its clock for a suspension. */
const SUSPENSION_MS_MIN = 1_000;

async function openInChromium(
  tools: DevTools,
  url: string,
  listener: TabListener,
): Promise<TabDriver> {
  const target = await tools.send<object>(BROWSER_SESSION, 'Target.createTarget', {
    url: 'about:blank',
  });
  const { sessionId } = await tools.send<{ sessionId: string }>(
    BROWSER_SESSION,
    'Target.attachToTarget',
    { ...target, flatten: true },
  );
  const send = <Result>(method: string, params?: object): Promise<Result> =>
    tools.send(sessionId, method, params);
  /** A command that ends the page may get no answer, so an event tells that it has worked. */
  const end = (method: string, event: string): Promise<void> =>
    new Promise((resolve, reject) => {
      tools.on(sessionId, event, () => resolve());
      send(method).catch(reject);
    });
  let onBlocked = (): void => {};
  tools.on<{ args: { value?: unknown; description?: string }[] }>(
    sessionId,
    'Runtime.consoleAPICalled',
    ({ args }) => {
      const text = args.map(({ value, description }) => description ?? String(value)).join(' ');
      if (text === BLOCKED) onBlocked();
      else listener.onConsole(text);
    },
  );
  tools.on(sessionId, 'Page.javascriptDialogOpening', () => {
    listener.onDialog();
    // The tab may close before it answers. A dialog that stays open fails the event that caused it.
    send('Page.handleJavaScriptDialog', { accept: true }).catch(error =>
      listener.onConsole(String(error)),
    );
  });
  await Promise.all([send('Runtime.enable'), send('Page.enable')]);
  await send('Page.navigate', { url });
  return {
    evaluate: async expression =>
      valueOf(
        await send('Runtime.evaluate', { expression, awaitPromise: true, userGesture: true }),
      ),
    activate: () => tools.send(BROWSER_SESSION, 'Target.activateTarget', target),
    close: () => end('Page.close', 'detached'),
    processId: () =>
      findWorkingRenderer(tools, () =>
        send('Runtime.evaluate', { expression: 'for (let i = 0; i < 2e8; i++);' }),
      ),
    async blockWhen(condition) {
      const blocked = new Promise<void>(resolve => (onBlocked = resolve));

      // The debugger's pause would not do: Chromium reports a callback that falls into it as an uncaught error.
      const expression = `{
        const poll = () => {
          if (!(${condition})) return setTimeout(poll, 10);

          let last = Date.now();
          console.log('${BLOCKED}');
          for (let now = last; now - last < ${SUSPENSION_MS_MIN}; now = Date.now()) last = now;
        };
        setTimeout(poll);
      }`;
      await Promise.all([blocked, send('Runtime.evaluate', { expression })]);
    },
    async crash() {
      await end('Page.crash', 'Inspector.targetCrashed');
      await tools.send(BROWSER_SESSION, 'Target.closeTarget', target);
    },
  };
}

export const launchFirefox: Launch = async profile => {
  const firefox = await Firefox.launch(undefined, { profile, detached: true });
  const listeners = new Map<string, TabListener>();
  firefox.events
    .on('log.entryAdded', ({ source, text }: { source: { context: string }; text: string }) =>
      listeners.get(source.context)?.onConsole(text),
    )
    // Under WebDriver, Firefox runs the handlers of `beforeunload`, and leaves without an answer from us.
    .on('browsingContext.userPromptOpened', ({ context }: { context: string }) =>
      listeners.get(context)?.onDialog(),
    );
  await firefox.send('session.subscribe', { events: firefox.events.eventNames() });
  const open: BrowserDriver['open'] = async (url, listener) => {
    const { context } = await firefox.send<{ context: string }>('browsingContext.create', {
      type: 'tab',
    });
    listeners.set(context, listener);
    await firefox.send('browsingContext.navigate', { context, url, wait: 'complete' });
    const options = { target: { context }, awaitPromise: true, userActivation: true };
    return {
      evaluate: async expression =>
        valueOf(await firefox.send('script.evaluate', { expression, ...options })),
      activate: () => firefox.send('browsingContext.activate', { context }),
      close: () => firefox.send('browsingContext.close', { context, promptUnload: true }),
    };
  };
  return { child: firefox.child, open };
};
