import { expect } from 'chai';
import type { Conflict } from '../../src/api/conflicts/conflict.ts';
import { TabringError } from '../../src/core/kernel/errors.ts';
import { RingStatusElement } from '../../src/elements/index.ts';
import { FakeRing } from './fake-ring.ts';
import { all, frames, one, Playground, textOf, update } from './helpers.ts';

function conflict(id: string, more: Partial<Conflict> = {}): Conflict {
  return { id, kind: 'key', key: `key ${id}`, fields: [], kept: 'red', other: 'blue', ...more };
}

describe('the conflicts in <ring-status>', () => {
  const page = new Playground(360);
  let ring: FakeRing;
  let element: RingStatusElement;

  beforeEach(async () => {
    ring = new FakeRing();
    element = await page.show(new RingStatusElement(), { ring: ring.asTabring });
  });

  async function open(conflicts: readonly Conflict[]): Promise<void> {
    ring.setConflicts(conflicts);
    await update(element);
    one(element, '[part=conflicts] summary').click();
  }

  async function choose(part: string): Promise<void> {
    const button = all(element, `[part=${part}]`)[0]!;
    button.focus();
    button.click();
    await frames();
  }

  const values = (): string[] => all(element, '[part=conflict-value]').map(textOf);
  const focused = (): Element | null => element.shadowRoot!.activeElement;
  const choices = (): string[] => ring.calls.filter(call => call.startsWith('resolve'));

  it('counts all, and shows the first 20', async () => {
    expect(all(element, '[part=conflicts]')).to.have.length(0);
    await open(Array.from({ length: 23 }, (_, i) => conflict(String(i))));
    expect(textOf(one(element, '[part=conflicts] [role=status]'))).to.match(/^23 items were/);
    expect(all(element, '[part=conflict]')).to.have.length(20);
    expect(textOf(one(element, '[part=conflicts] li:last-child'))).to.equal('and 3 more');
  });

  it('shows values as text, shortens long ones, and names a deletion', async () => {
    await open([
      conflict('a', { kept: '<b>bold</b>', other: undefined }),
      conflict('b', { kept: 'x'.repeat(5_000), other: null }),
    ]);
    const shortened = `${'x'.repeat(239)}… (5,000 characters)`;
    expect(values()).to.deep.equal(['<b>bold</b>', 'Deleted', shortened, 'null']);
    expect(page.box.scrollWidth).to.equal(360);
  });

  it('offers no choice for a row that breaks a constraint, and names a cascade', async () => {
    const row = {
      kind: 'row',
      collection: 'slots',
      kept: { from: 1 },
      other: { from: 1 },
    } as const;
    await open([
      conflict('a', { ...row, fields: ['from'], code: 'overlap', otherKey: '<b>wedding</b>' }),
      conflict('b', { ...row, kept: undefined, deletedWith: ['lines'] }),
    ]);
    const [overlap, deletion] = all(element, '[part=conflict]').map(textOf);
    expect(overlap).to.include('It overlaps <b>wedding</b>.');
    expect(deletion).to.include('Its entries in lines were deleted with it');
    expect(all(element, '[part=use-other]')).to.have.length(1);
  });

  it('shows where two long values differ', async () => {
    const start = 'x'.repeat(1_000);
    await open([conflict('a', { kept: `${start}red`, other: `${start}blue` })]);
    expect(values()[0]).to.match(/^…x+red \(1,003 characters\)$/);
    expect(values()[1]).to.match(/^…x+blue /);
  });

  it('resolves nothing with the second click of a double click', async () => {
    await open([conflict('a')]);
    one(element, '[part=use-other]').dispatchEvent(new MouseEvent('click', { detail: 2 }));
    await frames();
    expect(choices()).to.deep.equal([]);
  });

  it('begins a row with the fields that differ', async () => {
    const kept = { title: 'Paint', list: 'Doing', due: 'May' };
    const other = { title: 'Paint', list: 'Done' };
    await open([
      conflict('a', { kind: 'row', collection: 'cards', fields: ['list', 'due'], kept, other }),
    ]);
    expect(textOf(one(element, '[part=conflict] > p'))).to.equal('key a in cards');
    expect(all(element, '[part=conflict-value] p').map(textOf)).to.deep.equal([
      'list: Doing',
      'due: May',
      'title: Paint',
      'list: Done',
      'due: Not set',
      'title: Paint',
    ]);
  });

  it('shows what the differing fields were before', async () => {
    const [base, kept, other] = ['To do', 'Doing', 'Done'].map(list => ({ title: 'Paint', list }));
    await open([
      conflict('a', { kind: 'row', fields: ['list'], base, kept, other }),
      conflict('b', { kind: 'row', base, kept: undefined, other }),
      conflict('c', { base: '<b>green</b>' }),
      conflict('d'),
    ]);
    const bases = all(element, '[part=conflict-base] p').map(textOf);
    expect(bases).to.deep.equal(['list: To do', 'list: To do', '<b>green</b>']);
  });

  it('titles a conflict by `describe`, and never by a generated id', async () => {
    const row = {
      kind: 'row',
      collection: 'cards',
      key: crypto.randomUUID().replace(/.{4}$/, '1234'),
    } as const;
    await open([
      conflict('a', { ...row, kept: undefined, other: { id: row.key, title: 'Paint' } }),
      conflict('b', { ...row, kept: { at: 1 }, code: 'overlap', otherKey: row.key }),
    ]);
    const titles = (): string[] => all(element, '.name').map(textOf);
    expect(titles()).to.deep.equal(['Paint in cards', 'An entry in cards']);
    expect(textOf(one(element, '[part=conflicts]'))).not.to.include(row.key);
    await update(element, { describe: ({ code }) => code && `<b>${code}</b>` });
    expect(titles()).to.deep.equal(['Paint in cards', '<b>overlap</b>']);
  });

  it('keeps all that were listed at the press, and no later one', async () => {
    const listed = Array.from({ length: 23 }, (_, i) => conflict(String(i)));
    await open(listed);
    one(element, '[part=keep-all]').focus();
    one(element, '[part=keep-all]').click();
    ring.setConflicts([...listed.slice(1), conflict('late')]);
    await frames();
    expect(choices()).to.deep.equal(listed.map(({ id }) => `resolve ${id} kept`));
    expect(all(element, '.name').map(textOf)).to.deep.equal(['key late']);
    expect(focused()).to.equal(one(element, '[part=status]'));
  });

  it('stores each choice, and keeps the focus when its entry disappears', async () => {
    await open([conflict('a'), conflict('b')]);
    expect(all(element, 'li:first-child button').map(textOf)).to.deep.equal([
      'Keep',
      'Use the other',
    ]);
    await choose('keep');
    expect(focused()).to.equal(one(element, '[part=conflicts] summary'));
    await choose('use-other');
    expect(focused()).to.equal(one(element, '[part=status]'));
    expect(choices()).to.deep.equal(['resolve a kept', 'resolve b other']);
  });

  it('leaves the focus on its button when other entries come and go', async () => {
    await open([conflict('c'), conflict('d')]);
    const button = all(element, '[part=keep]')[0]!;
    button.focus();
    ring.setConflicts([conflict('a'), conflict('b'), conflict('c')]);
    await update(element);
    expect(focused()).to.equal(button);
    expect(all(element, '[part=keep]').indexOf(button)).to.equal(2);
  });

  it('ignores a second press, reports a failure, and then accepts another press', async () => {
    await open([conflict('a')]);
    ring.failure = new TabringError('timeout', 'too slow');
    one(element, '[part=keep]').click();
    await choose('use-other');
    expect(textOf(one(element, '[part=problem]'))).to.contain('too slow');
    ring.failure = undefined;
    await choose('use-other');
    expect(choices()).to.deep.equal(['resolve a kept', 'resolve a other']);
  });

  it('offers no choice on a ring that has left', async () => {
    await open([conflict('a')]);
    ring.change({ ...ring.state, status: 'left' });
    const late = await page.show(new RingStatusElement(), { ring: ring.asTabring });
    for (const shown of [element, late]) {
      expect(textOf(one(shown, '[part=status]'))).to.equal('Disconnected');
      expect(all(shown, '[part=conflicts]')).to.have.length(0);
    }
  });

  it('stops observing a ring that it no longer shows', async () => {
    await open([conflict('a')]);
    await update(element, { ring: new FakeRing().asTabring });
    expect(ring.listenerCount).to.equal(0);
    expect(all(element, '[part=conflicts]')).to.have.length(0);
  });
});
