import { RowsSource } from 'tabring/collections';
// oxlint-disable-next-line import/no-unassigned-import -- It defines the elements.
import 'tabring/elements';
import { LIST_SIZE } from '../ledger.ts';
import { latest, openTransfers, report, SIGNALING, startWriter } from './bank.ts';

const main = document.querySelector('main')!;
const stops: (() => void)[] = [];

function stop(): void {
  for (const each of stops.splice(0)) each();
}

/** Each fragment of the address is a view with a `<tab-ring>` of its own, except for the help. */
function render(): void {
  stop();
  if (location.hash === '#/help') {
    main.innerHTML = '<a id="return" href="#/a">Return</a>';
    return;
  }
  main.innerHTML = `
    <a id="route" href="${location.hash === '#/a' ? '#/b' : '#/a'}">Other view</a>
    <a id="link" href="${main.dataset['next']}">Next page</a>
    <a id="help" href="#/help">Help</a>
    <tab-ring network="bank" signaling="${SIGNALING}"><ul></ul></tab-ring>`;
  const element = main.querySelector('tab-ring')!;
  const list = main.querySelector('ul')!;
  element.addEventListener('ringerror', ({ error }) => report('ringerror', error));
  element.addEventListener('ringready', ({ ring }) => {
    stop();
    const transfers = openTransfers(ring);
    stops.push(
      startWriter(ring, transfers),
      new RowsSource(latest(transfers), LIST_SIZE).observe(({ rows }) => {
        list.innerHTML = rows.map(({ name }) => `<li>${name}</li>`).join('');
      }),
    );
  });
}

function dispose(): void {
  stop();
  removeEventListener('hashchange', render);
  main.replaceChildren();
}

render();
addEventListener('hashchange', render);
Object.assign(window, { dispose });
