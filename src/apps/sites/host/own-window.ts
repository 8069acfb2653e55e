import { isOffer } from '../../../services/files/worker/index.ts';
import { READY, type Welcome } from './protocol.ts';

/**
 * Offers the site in a window of its own. A browser that blocks third-party cookies refuses a service worker to a frame
 * of another domain, but not to a window.
 *
 * This frame opens the window, and not the application, so that the window inherits the frame's sandbox. The site could
 * otherwise navigate the application's page through `opener`.
 */
export function offerWindow(application: MessagePort, welcome: Welcome): void {
  let opened: Window | null = null;

  // The window asks again after each reload.
  addEventListener('message', ({ source, origin, data }) => {
    if (!opened || source !== opened || origin !== location.origin || data !== READY) return;
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data: request, ports }) => {
      if (isOffer(request)) application.postMessage(request, [...ports]);
    };
    opened.postMessage(welcome, origin, [port2]);
  });
  // The visit ends with this frame.
  addEventListener('pagehide', () => opened?.close());

  const text = document.createElement('p');
  text.textContent = 'This browser cannot show the site inside this page.';

  const button = document.createElement('button');
  button.textContent = 'Open the site in a new window';
  button.style.cssText = 'font: inherit; padding: 0.5em 1em';
  button.onclick = () => {
    if (opened && !opened.closed) return opened.focus();
    opened = open(location.href);
    if (!opened) text.textContent = 'Allow pop-ups for this page, and try again.';
  };

  const offer = document.createElement('main');
  offer.style.cssText = 'padding: 2rem 1rem; font: 1rem system-ui, sans-serif; text-align: center';
  offer.append(text, button);
  document.body.replaceChildren(offer);
}
