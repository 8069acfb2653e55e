// The script of tabring-site.html. It shows the site in a frame, and passes its requests to the application.
import { isOffer, KEEP_ALIVE, registerFileWorker } from '../../../services/files/worker/index.ts';
import { offerWindow } from './own-window.ts';
import { labelOf, READY, SITE_WORKER, type BootReport, type Welcome } from './protocol.ts';

/** Firefox stops a service worker 30 s after its last event, even during a response. */
const KEEP_ALIVE_MS = 20_000;

/** The errors with which browsers refuse a service worker to a page that may not store data. */
const REFUSALS: ReadonlySet<string> = new Set(['NotSupportedError', 'SecurityError']);

/** Resolves to false if the browser allows this page no service worker. */
async function startWorker(): Promise<boolean> {
  try {
    return await registerFileWorker(`/${SITE_WORKER}`);
  } catch (error) {
    if (error instanceof DOMException && REFUSALS.has(error.name)) return false;
    throw error;
  }
}

function show(port: MessagePort, path: string): void {
  const { serviceWorker } = navigator;
  serviceWorker.onmessage = ({ data, ports }) => {
    if (isOffer(data)) port.postMessage(data, [...ports]);
  };
  setInterval(() => serviceWorker.controller?.postMessage(KEEP_ALIVE), KEEP_ALIVE_MS);

  const frame = document.createElement('iframe');
  frame.title = 'Site';
  frame.allow = 'fullscreen';
  frame.src = location.origin + path;
  frame.onload = () => (document.title = frame.contentDocument?.title || document.title);
  document.body.replaceChildren(frame);
}

/** In a frame: the application has sent its port. */
async function onApplication(event: MessageEvent<Welcome>): Promise<void> {
  const { source, origin, data, ports } = event;
  const [port] = ports;
  if (source !== parent || !port) return;

  const report = (message: BootReport): void => port.postMessage(message);
  try {
    if (!location.hostname.startsWith(`${await labelOf(origin, data.key)}.`)) {
      throw new Error('this host name belongs to another site or application');
    }
    if (await startWorker()) show(port, data.path);
    else offerWindow(port, data);
    report({ type: 'shown' });
  } catch (error) {
    report({ type: 'failed', message: messageOf(error) });
  }
}

/** In a window of its own: the framed boot page, which has checked the application, has sent a port. */
async function onOpener({ source, origin, data, ports }: MessageEvent<Welcome>): Promise<void> {
  const [port] = ports;
  if (source !== window.opener || origin !== location.origin || !port) return;

  try {
    if (!(await startWorker())) throw new Error('this browser allows the site no service worker');
    show(port, data.path);
  } catch (error) {
    document.body.textContent = `The site cannot be shown: ${messageOf(error)}`;
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

if (parent !== window) {
  addEventListener('message', event => void onApplication(event));
  parent.postMessage(READY, '*');
} else if (window.opener) {
  addEventListener('message', event => void onOpener(event));
  (window.opener as Window).postMessage(READY, location.origin);
} else {
  document.body.textContent = 'A site is shown only by its application.';
}
