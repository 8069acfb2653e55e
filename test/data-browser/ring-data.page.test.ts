import { expect } from 'chai';
import * as v from 'valibot';
import { Tabring, TabringError } from '../../src/index.ts';
import { RingData } from '../../src/data-browser/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { until } from '../services/collections/tasks.ts';

const NOTE = v.object({ n: v.number(), text: v.string(), bytes: v.instance(Uint8Array) });
const MARKUP = '<img src=x>';

describe('<ring-data>', () => {
  let ring: Tabring;
  let element: RingData;
  const notes = () =>
    collection(ring, 'my-notes', { row: NOTE, key: 'n', version: 2, unique: { text: ['text'] } });
  const all = (selector: string) => [...element.renderRoot.querySelectorAll<HTMLElement>(selector)];
  const texts = (selector: string) => all(selector).map(each => each.textContent.trim());
  const click = (name: string) => all('button')[texts('button').indexOf(name)]!.click();
  const shows = (selector: string, text: string) =>
    until(() => texts(selector).some(each => each.includes(text)));
  function submit(label: string, value: string): void {
    const field = (all('label').find(each => each.textContent.includes(label)) as HTMLLabelElement)
      .control as HTMLInputElement;
    field.value = value;
    field.form!.requestSubmit();
  }

  beforeEach(async () => {
    ring = await Tabring.join({ network: `data-${crypto.randomUUID()}`, store: 'memory' });
    await notes().insertAll(
      Array.from({ length: 30 }, (_, n) => ({
        n,
        text: n === 0 ? MARKUP : `note ${n}`,
        bytes: new Uint8Array(3),
      })),
    );
    element = document.body.appendChild(Object.assign(new RingData(), { ring }));
    await shows('td', MARKUP);
  });

  afterEach(async () => {
    element.remove();
    await ring.leave({ timeoutMs: 2_000 });
  });

  it('shows rows as text, by page, with their indexes, and offers no edits', async () => {
    expect(texts('tbody tr:first-child td')).to.have.members(['0', MARKUP, '3 bytes']);
    expect(texts('[part=indexes]')[0]).to.match(/Key: n\.\s+Indexes: unique \(text\)\./);
    expect(texts('button')).not.to.include('Edit');
    expect(all('tbody tr')).to.have.length(25);
    click('Next');
    await shows('td', 'note 25');
    expect(all('tbody tr')).to.have.length(5);
    click('Previous');
    await shows('td', MARKUP);
  });

  it('shows the rows by itself after its first read has found no majority', async () => {
    element.remove();
    const partition = ring.partition.bind(ring);
    ring.partition = () => {
      throw new TabringError('no-majority', 'too few replicas');
    };
    element = document.body.appendChild(Object.assign(new RingData(), { ring }));
    await shows('[role=alert]', 'too few replicas');
    ring.partition = partition;
    await shows('td', MARKUP);
    expect(texts('[role=alert]')).to.deep.equal([]);
  });

  it('lists a collection that the page opens later, and does not guess its key', async () => {
    const later = collection(ring, 'later', { row: v.object({ n: v.number() }), key: 'n' });
    await shows('button', 'later');
    click('later');
    await shows('p', 'No rows.');
    submit('SQL', 'SELECT * FROM later');
    await shows('[role=alert]', 'has not used "later" yet');
    await later.insert({ n: 77 });
    click('Refresh');
    await shows('td', '77');
  });

  it('finds the collections that only another tab has opened, also empty ones', async () => {
    const empty = collection(ring, 'an/empty one', { row: NOTE, key: 'n' });
    await empty.ready();
    const other = await Tabring.join({ network: ring.network, store: 'memory' });
    try {
      element.ring = other;
      await shows('p', 'This page has opened no collection.');
      click('Find all collections');
      await shows('[role=status]', 'Collections found: 2.');
      expect(texts('[aria-label=Collections] button')).to.deep.equal(['an/empty one', 'my-notes']);
      click('my-notes');
      await shows('td', MARKUP);
    } finally {
      await other.leave({ timeoutMs: 2_000 });
    }
  });

  it('runs SQL, and creates no collection for a mistyped name', async () => {
    submit('SQL', `SELECT count(*) || ' from here' AS c FROM "my-notes" WHERE n > 9`);
    await shows('[aria-label=Result] td', '20 from here');
    submit('SQL', 'SELECT * FROM nots');
    await shows('[role=alert]', 'no collection named "nots"');
    submit('Another collection', 'nots');
    await element.updateComplete;
    await shows('[role=alert]', 'no collection named "nots"');
  });

  it('edits and deletes if allowed, and keeps unique indexes and bytes', async () => {
    element.editable = true;
    await element.updateComplete;
    click('Edit');
    await element.updateComplete;
    submit('Row as JSON', '{ "n": 0, "text": "note 1" }');
    await shows('[role=alert]', 'note 1');
    submit('Row as JSON', '{ "n": 0, "text": "changed" }');
    await shows('td', 'changed');
    expect(await notes().where({ text: 'changed' }).all()).to.deep.equal([
      { n: 0, text: 'changed', bytes: new Uint8Array(3) },
    ]);
    click('Edit');
    await element.updateComplete;
    click('Delete the row');
    await shows('td', 'note 25');
    expect(await notes().get(0)).to.equal(undefined);
  });
});
