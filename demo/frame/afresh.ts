import type { Tabring } from 'tabring';
import { RingStatusElement } from 'tabring/elements';
import { find } from './find.ts';

/** For pages that may not continue: while data waits for another browser, a link leads to a new network. */
export function offerFreshStart(ring: Tabring): void {
  const address = new URL(location.href);
  const [suffix = 0] = crypto.getRandomValues(new Uint32Array(1));
  const name = ring.network.replace(/-new-\w+$/, '').replace(/(?<=^.{24}).+/su, '');
  address.searchParams.set('network', `${name}-new-${suffix.toString(36)}`);
  const link = Object.assign(document.createElement('a'), {
    className: 'button quiet',
    href: address.href,
    textContent: 'Start afresh',
  });
  const offer = Object.assign(document.createElement('p'), { className: 'afresh' });
  offer.append(link, 'with new data. The old data stays at this address.');
  document.querySelector('.afresh')?.remove();
  find('ring-status', RingStatusElement).after(offer);

  const show = (): void => void (offer.hidden = ring.missing === null);
  ring.on('ringchange', show);
  show();
}
