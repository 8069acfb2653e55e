import { trustedWorkerUrl } from '../../../kit/trusted-url.ts';
import { serviceWorkers } from './answer-worker.ts';
import { CLAIM } from './messages.ts';
import { workerScope } from './scope.ts';

/** A worker that claims its pages does so within milliseconds of its activation. */
const CONTROL_MS = 10_000;

/**
 * In a service worker: activates it at once, and has it control the pages that are open already. Without this, a page
 * can use `files.url` only from its next load on, and not after a forced reload.
 */
export function controlOpenPages(): void {
  const scope = workerScope();
  scope.addEventListener('install', event => event.waitUntil(scope.skipWaiting()));
  scope.addEventListener('activate', event => event.waitUntil(scope.clients.claim()));
  scope.addEventListener('message', event => {
    if (event.data === CLAIM) event.waitUntil(scope.clients.claim());
  });
}

/**
 * In a page: registers a service worker, and resolves to true once it controls the page. Resolves to false if the page
 * cannot have one, or is not controlled within ten seconds. Rejects as `register` does for a wrong URL or scope.
 */
export async function registerFileWorker(
  scriptUrl: string | URL,
  options: RegistrationOptions = {},
): Promise<boolean> {
  const container = serviceWorkers();
  if (!container) return false;
  try {
    await container.getRegistration();
  } catch {
    return false; // The user has blocked the site's data.
  }
  const registration = await container.register(trustedWorkerUrl(scriptUrl), options);
  if (!location.href.startsWith(registration.scope)) {
    throw new TypeError(
      `this page must be within the worker's scope, which is ${registration.scope}`,
    );
  }
  const { href } = new URL(scriptUrl, document.baseURI);
  const isControlled = (): boolean => container.controller?.scriptURL === href;
  if (isControlled()) return true;
  return new Promise(resolve => {
    const settle = (): void => {
      clearTimeout(timer);
      container.removeEventListener('controllerchange', onChange);
      resolve(isControlled());
    };
    const onChange = (): void => {
      if (isControlled()) settle();
    };
    const timer = setTimeout(settle, CONTROL_MS);
    container.addEventListener('controllerchange', onChange);
    // A message would restart a worker that is being replaced, and its successor would wait until it is idle again.
    if (registration.active?.scriptURL === href) registration.active.postMessage(CLAIM);
  });
}
