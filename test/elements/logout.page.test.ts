import { expect } from 'chai';
import type { LitElement } from 'lit';
import { drive } from '../../src/apps/drive/index.ts';
import { RingDrive } from '../../src/apps/drive/elements/index.ts';
import { RingSite } from '../../src/apps/sites/elements/index.ts';
import { RingData } from '../../src/data-browser/index.ts';
import { RingStatusElement, RingStore, TabRing } from '../../src/elements/index.ts';
import { Tabring } from '../../src/index.ts';
import { RingOutbox, type DescribeAction } from '../../src/services/collections/elements/index.ts';
import {
  RingHistory,
  type DescribeEntry,
} from '../../src/services/collections/elements/ring-history/index.ts';
import { history, type ChangeOf } from '../../src/services/collections/history/index.ts';
import {
  actions,
  collection,
  outbox,
  type ActionOf,
} from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { join, leaveAll } from '../api/rings.ts';
import { until } from '../services/collections/tasks.ts';

interface Bill {
  id: string;
  title: string;
}

const textOf = (element: LitElement): string => element.shadowRoot?.textContent ?? '';

describe('the elements at a logout', function () {
  this.timeout(30_000);
  let page: HTMLElement;

  beforeEach(() => void (page = document.body.appendChild(document.createElement('main'))));
  afterEach(() => {
    page.remove();
    return leaveAll();
  });

  it("replace Ann's data with a notice, although the page still passes them the ring", async () => {
    const ring = await join();
    const bills = collection<Bill>(ring, 'bills', { offline: true });
    const money = actions(ring, 'money', {
      pay(_tx, { payee }: { payee: string }): void {
        throw new Error(`${payee.length} letters are too many.`);
      },
    });
    type Change = ChangeOf<{ bills: typeof bills }>;
    const changes = history<Change>(ring, { of: [bills] });
    await bills.insert({ id: 'a', title: 'Dentist' });
    money.pay({ payee: 'Dentist' });
    await outbox(ring).flush();
    await ring.put('next', 'Dentist');
    const files = await openFiles(ring);
    const folders = drive(files, 'home');
    await folders.mkdir('Dentist');

    // These two compile only with the application's types.
    const describeAction: DescribeAction<
      ActionOf<{ bills: typeof bills; money: typeof money }>
    > = action => {
      if (action.name === 'money.pay') return action.args.payee;
      return action.name === 'bills.insert' ? action.args.title : action.name;
    };
    const describeEntry: DescribeEntry<Change> = entry => entry.changes[0]?.after.title;
    const outboxElement = Object.assign(new RingOutbox(), { ring });
    outboxElement.describe = describeAction;
    const historyElement = new RingHistory();
    historyElement.history = changes;
    historyElement.describe = describeEntry;

    const withData = [
      outboxElement,
      historyElement,
      Object.assign(new RingStore(), { ring, keys: ['next'] }),
      Object.assign(new RingData(), { ring }),
      Object.assign(new RingDrive(), { drive: folders }),
    ];
    const all = [
      ...withData,
      Object.assign(new RingStatusElement(), { ring }),
      Object.assign(new RingSite(), { files, name: 'blog' }),
    ];
    page.append(...all);
    const showing = (text: string): string[] =>
      all.filter(element => textOf(element).includes(text)).map(({ localName }) => localName);
    await until(() => showing('Dentist').length === withData.length);

    await Tabring.forget({ network: ring.network });
    await Promise.all(all.map(element => element.updateComplete));
    expect(showing('Dentist')).to.deep.equal([]);
    expect(showing('Logged out')).to.deep.equal(all.map(({ localName }) => localName));
  });

  it('leave a <tab-ring> that a router puts back out of the network, until the page calls retry', async () => {
    const network = `logout-${crypto.randomUUID()}`;
    const element = Object.assign(new TabRing(), { network, store: 'memory' });
    const status = element.appendChild(new RingStatusElement());
    const codes: string[] = [];
    element.addEventListener('ringerror', ({ error }) => codes.push(error.code));
    await page.appendChild(element).ready;

    await Tabring.forget({ network });
    await Promise.all([element.updateComplete, status.updateComplete]);
    expect(codes).to.deep.equal(['forgotten']);
    expect(textOf(status)).to.include('Logged out');
    expect(element.shadowRoot!.querySelector('button')).to.equal(null);

    element.remove();
    await Promise.resolve();
    page.append(element);
    await until(() => codes.length > 1 || element.ring !== undefined);
    expect(codes).to.deep.equal(['forgotten', 'forgotten']);

    element.retry();
    await element.ready;
    await status.updateComplete;
    expect(textOf(status)).not.to.include('Logged out');
  });
});
