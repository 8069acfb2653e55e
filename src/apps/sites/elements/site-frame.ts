import { answerOn, isOffer } from '../../../services/files/worker/index.ts';
import { BOOT_PAGE, READY, type BootReport, type Welcome } from '../host/protocol.ts';
import type { Visit } from '../types.ts';
import { requestFor } from '../visit.ts';

/** The boot page reports while it loads, so this only allows for the message's delivery. */
const READY_MS = 3_000;

/** `allow-same-origin` gives the site its own origin, not the application's. It may not navigate the top page. */
const SANDBOX = 'allow-scripts allow-same-origin allow-forms allow-popups allow-downloads';

interface HostedOptions extends Welcome {
  readonly origin: string;
  /** Ends the site's access to its files. */
  readonly signal: AbortSignal;
  /** The window that will contain the frame, and gets its messages. */
  readonly parent: typeof globalThis;
  readonly onReport: (report: BootReport) => void;
}

/** A frame that shows the visit on the site's own origin. Its port reads the visit's files and nothing else. */
export function hostedFrame(visit: Visit, options: HostedOptions): HTMLIFrameElement {
  const { origin, key, path, signal, parent, onReport } = options;
  const frame = document.createElement('iframe');
  let port: MessagePort | undefined;
  const onRequest = ({ data, ports: [line] }: MessageEvent<unknown>): void => {
    if (line && isOffer(data)) {
      answerOn(line, ended => visit.answer(data.request, ended), { signal });
    } else if (isReport(data)) onReport(data);
  };
  const onReady = (event: MessageEvent<unknown>): void => {
    if (event.source !== frame.contentWindow || event.origin !== origin || event.data !== READY) {
      return;
    }
    const { port1, port2 } = new MessageChannel();
    port?.close();
    port = port1;
    port.onmessage = onRequest;
    frame.contentWindow?.postMessage({ key, path } satisfies Welcome, origin, [port2]);
  };
  const checkReady = (): void => {
    if (port || signal.aborted) return;
    onReport({ type: 'failed', message: `${origin}/${BOOT_PAGE} did not load` });
  };
  parent.addEventListener('message', onReady, { signal });
  signal.addEventListener('abort', () => port?.close());
  frame.addEventListener('load', () => setTimeout(checkReady, READY_MS), { once: true });
  frame.setAttribute('sandbox', SANDBOX);
  frame.allow = 'fullscreen';
  frame.src = `${origin}/${BOOT_PAGE}?${new URLSearchParams({ version: visit.version.id })}`;
  return frame;
}

/** A frame that shows one page without any origin. Not a blob URL, which would have the application's if opened. */
export async function singlePageFrame(
  visit: Visit,
  path: string,
  signal: AbortSignal,
): Promise<HTMLIFrameElement> {
  const { body, ...head } = await visit.answer(requestFor(path, 'iframe'), signal);
  const response = new Response(body?.(0), head);
  if (!response.headers.get('content-type')?.startsWith('text/html')) {
    throw new Error(response.ok ? `${path} is not an HTML page` : await response.text());
  }
  const frame = document.createElement('iframe');
  frame.setAttribute('sandbox', 'allow-scripts');
  // Relative addresses would otherwise lead to the application's server. A second doctype is ignored.
  frame.srcdoc = `<!doctype html><base href="about:srcdoc">${await response.text()}`;
  return frame;
}

/** The site's own code can use the port, too. */
function isReport(data: unknown): data is BootReport {
  const { type, message } = (data ?? {}) as { type?: unknown; message?: unknown };
  return type === 'shown' || (type === 'failed' && typeof message === 'string');
}
