import { RingLog, RingTransaction, RingView } from 'tabring/elements';
import { Page } from './page.ts';

/** The element with this id. Throws if there is none, or if it is of another class. */
function find<T extends Element>(id: string, type: new () => T): T {
  const element = document.getElementById(id);
  if (!(element instanceof type)) throw new Error(`the page has no ${id}`);
  return element;
}

const page = new Page(find, {
  view: find('ring', RingView),
  log: find('log', RingLog),
  commits: find('commits', RingTransaction),
});
page.start();
