import { expect } from 'chai';
import { setTexts } from '../../../../src/elements/index.ts';
import { Tabring } from '../../../../src/index.ts';
import { RingHistory } from '../../../../src/services/collections/elements/ring-history/index.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { until } from '../tasks.ts';

describe('<ring-history>', () => {
  let ring: Tabring;
  let element: RingHistory;
  const tasks = () => collection(ring, 'tasks');
  const all = (part: string) => [
    ...element.renderRoot.querySelectorAll<HTMLElement>(`[part=${part}]`),
  ];
  const texts = (part: string) =>
    all(part).map(one => one.textContent.replaceAll(/\s+/g, ' ').trim());

  beforeEach(async () => {
    ring = await Tabring.join({ network: `history-${crypto.randomUUID()}`, store: 'memory' });
    element = document.body.appendChild(new RingHistory());
    element.history = history(ring, { of: [tasks()] });
    await tasks().insert({ id: 'a', title: 'Milk', count: 1 });
    await tasks().update('a', { count: 2, meta: {} });
    await until(() => all('entry').length === 2);
  });

  afterEach(async () => {
    element.remove();
    await ring.leave({ timeoutMs: 2_000 });
  });

  it('describes entries by itself, by a hook, and in the language of the page', async () => {
    expect(texts('description')).to.eql([
      'Changed “Milk” count: 1 → 2 meta changed',
      'Added “Milk”',
    ]);
    expect(texts('byline')[0]).to.match(/^Somebody · /);
    setTexts('nl', { 'history.insert': '{row} toegevoegd' });
    element.lang = 'nl';
    element.describe = ({ changes }) => (changes[0]!.type === 'update' ? '<b>More</b>' : undefined);
    await element.updateComplete;
    expect(texts('description')).to.eql(['<b>More</b>', '“Milk” toegevoegd']);
  });

  it('says why an entry stays, and offers it again when its revert is taken back', async () => {
    all('revert')[1]!.click();
    await until(() => texts('notice')[0]?.includes('changed again') === true);
    all('revert')[0]!.click();
    await until(() => texts('entry')[1]!.includes('Taken back'));
    expect(texts('notice')).to.eql([]);
    all('revert')[0]!.click();
    await until(() => all('entry').length === 4);
    expect(texts('entry').map(text => text.includes('Taken back'))).to.eql([
      false,
      true,
      false,
      false,
    ]);
  });

  it('shows earlier entries on request, or those of one row', async () => {
    for (let id = 0; id < 20; id++) await tasks().insert({ id });
    await until(() => texts('description').every(text => text === 'Added an item of tasks'));
    all('more')[0]!.focus();
    all('more')[0]!.click();
    await until(() => all('entry').length === 22);
    expect([all('more'), element.shadowRoot!.activeElement]).to.eql([[], all('entry')[19]]);
    element.row = { collection: 'tasks', id: 'a' };
    await until(() => all('entry').length === 2);
  });
});
