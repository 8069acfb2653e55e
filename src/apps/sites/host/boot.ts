// The script of tabring-site.html. It shows the site in a frame, and passes its requests to the application.
import { isOffer, KEEP_ALIVE, registerFileWorker } from '../../../services/files/worker/index.ts';
import { labelOf, READY, SITE_WORKER, type BootReport, type Welcome } from './protocol.ts';

/** Firefox stops a service worker 30 s after its last event, even during a response. */
const KEEP_ALIVE_MS = 20_000;

async function show(port: MessagePort, path: string): Promise<void> {
  if (!(await registerFileWorker(`/${SITE_WORKER}`))) {
    throw new Error('this browser allows the site no service worker');
  }
  const { serviceWorker } = navigator;
  serviceWorker.onmessage = ({ data, ports }) => {
    if (isOffer(data)) port.postMessage(data, [...ports]);
  };
  setInterval(() => serviceWorker.controller?.postMessage(KEEP_ALIVE), KEEP_ALIVE_MS);
  const frame = document.createElement('iframe');
  frame.title = 'Site';
  frame.allow = 'fullscreen';
  frame.src = location.origin + path;
  document.body.replaceChildren(frame);
}

async function onWelcome({ source, origin, data, ports }: MessageEvent<Welcome>): Promise<void> {
  const [port] = ports;
  if (source !== parent || !port) return;
  const report = (message: BootReport): void => port.postMessage(message);
  try {
    if (!location.hostname.startsWith(`${await labelOf(origin, data.key)}.`)) {
      throw new Error('this host name belongs to another site or application');
    }
    await show(port, data.path);
    report({ type: 'shown' });
  } catch (error) {
    report({ type: 'failed', message: error instanceof Error ? error.message : String(error) });
  }
}

if (parent === window) document.body.textContent = 'A site is shown only inside its application.';
else {
  addEventListener('message', event => void onWelcome(event));
  parent.postMessage(READY, '*');
}
