import { expect } from 'chai';
import { RingStore, type KeySelectEvent, type KeysChangeEvent } from '../../src/elements/index.ts';
import { formatValue } from '../../src/elements/shared/format-value.ts';
import { TabringError } from '../../src/core/kernel/errors.ts';
import type { GetOptions } from '../../src/index.ts';
import { sleep } from '../support/promises.ts';
import { FakeRing } from './fake-ring.ts';
import { all, frames, one, Playground, press, textOf, until, update } from './helpers.ts';

describe('<ring-store>', () => {
  const page = new Playground(360);
  let ring: FakeRing;
  let element: RingStore;

  beforeEach(async () => {
    ring = new FakeRing();
    element = await page.show(new RingStore(), { ring: ring.asTabring });
  });

  const field = (name: 'key' | 'value') => one<HTMLInputElement>(element, `[name=${name}]`);
  function fill(key: string, value = ''): void {
    field('key').value = key;
    field('value').value = value;
  }
  const click = (action: string): void => one(element, `button[value=${action}]`).click();
  function submit(action: string, key: string, value = ''): void {
    fill(key, value);
    click(action);
  }
  const result = (): string => textOf(one(element, '.result'));
  const rows = (): string[] =>
    all(element, '.key').map(row => textOf(row.querySelector('.value')!));

  it('stores a value, lists its key and chooses it', async () => {
    const heard: Event[] = [];
    page.box.addEventListener('keyselect', event => heard.push(event));
    page.box.addEventListener('keyschange', event => heard.push(event));
    submit('put', 'greeting', 'hello');
    await until(() => result() === 'Stored “greeting”.', 'stored');
    expect(ring.values.get('greeting')).to.equal('hello');
    await until(() => rows().join() === 'hello', 'its row');
    const [change, select] = heard as [KeysChangeEvent, KeySelectEvent];
    expect(change.keys).to.deep.equal(['greeting']);
    expect(select.key).to.equal('greeting');
  });

  it('stores on Enter in the value, but not on Shift+Enter', async () => {
    fill('greeting', 'hello');
    const shifted = { key: 'Enter', shiftKey: true, bubbles: true };
    field('value').dispatchEvent(new KeyboardEvent('keydown', shifted));
    await frames();
    expect(ring.values.size).to.equal(0);
    press(field('value'), 'Enter');
    await until(() => ring.values.get('greeting') === 'hello', 'stored');
  });

  it('reads values of all kinds as text', async () => {
    ring.values.set('text', 'two\nlines').set('data', { list: [1, null], raw: new Uint8Array(3) });
    submit('get', 'text');
    await until(() => result().startsWith('“text” is:'), 'read');
    expect(field('value').value).to.equal('two\nlines');
    submit('get', 'data');
    await until(() => result().includes('3 bytes: 00 00 00'), 'read data');
    submit('get', 'nothing', 'of another key');
    await until(() => result() === 'Nothing is stored under “nothing”.', 'read nothing');
    expect(field('value').value, 'next to Store').to.equal('');
  });

  it('deletes', async () => {
    ring.values.set('greeting', 'hello');
    submit('delete', 'greeting');
    await until(() => result() === 'Deleted “greeting”.', 'deleted');
    await until(() => rows().join() === 'no value', 'its row');
  });

  it('says in words why something failed', async () => {
    ring.failure = new TabringError('no-majority', '1 of 4 replicas answered');
    submit('put', 'greeting', 'hello');
    await until(() => result().includes('The data is not available right now.'), 'the failure');
    expect(result()).to.include('1 of 4 replicas answered');
    expect(all(element, '.key'), 'a key that was not stored').to.have.length(0);
  });

  it('shows the last known value while a key waits, and says why', async () => {
    const get = ring.get.bind(ring);
    ring.values.set('a', 'old');
    ring.missing = { reason: 'majority', peers: [], canContinue: true };
    ring.get = async (key: string, { consistency }: GetOptions = {}) => {
      if (ring.missing && consistency !== 'local') throw new TabringError('no-majority', 'away');
      return get(key);
    };
    await update(element, { keys: ['a', 'b'] });
    await until(() => rows().join() === 'old,no known value', 'the copies');
    expect(textOf(one(element, '[part=last-known]'))).to.include('may have newer ones');
    submit('get', 'a');
    await until(() => result() === 'The last known value of “a” is: old', 'read');
    ring.missing = null;
    await until(() => all(element, '[part=last-known]').length === 0, 'the current values');
  });

  it('keeps a value that it has shown while the replicas do not answer', async () => {
    ring.values.set('a', 'old');
    await update(element, { keys: ['a'] });
    await until(() => rows().join() === 'old', 'the value');
    ring.failure = new TabringError('no-majority', '2 of 4 replicas answered');
    await update(element, { keys: ['a', 'b'] });
    await until(() => rows().join().includes('not available'), 'the failure');
    expect(rows()[0]).to.equal('old');
    expect(all(element, '[part=last-known]')).to.have.length(1);
  });

  it('does one thing at a time', async () => {
    submit('put', 'greeting', 'hello');
    click('delete');
    await until(() => result() === 'Stored “greeting”.', 'stored');
    expect(ring.calls.filter(call => /put|delete/.test(call))).to.deep.equal(['put greeting']);
  });

  it('asks for a key before it asks the ring', async () => {
    click('put');
    await frames();
    expect(ring.calls.filter(call => call.startsWith('put'))).to.deep.equal([]);
  });

  it('keeps the values of its keys fresh', async () => {
    element.keys = ['a', 'b'];
    await until(() => rows().join() === 'no value,no value', 'the first reads');
    ring.values.set('b', 'news');
    await until(() => rows().join() === 'no value,news', 'what another tab stored');
    expect(all(element, '.value.news')).to.have.length(1);
  });

  it('chooses and lets go of a key, and takes it off the list', async () => {
    await update(element, { keys: ['a', 'b'] });
    const chosen: string[] = [];
    element.addEventListener('keyselect', event => chosen.push(event.key));
    all(element, '.key')[1]!.click();
    await element.updateComplete;
    expect(all(element, '.key')[1]!.getAttribute('aria-pressed')).to.equal('true');
    expect(field('key').value).to.equal('b');
    all(element, '.key')[1]!.click();
    all(element, '.forget')[0]!.click();
    await element.updateComplete;
    expect(element.keys).to.deep.equal(['b']);
    expect(chosen).to.deep.equal(['b', '']);
  });

  it('never shows a key with the value of another one', async () => {
    ring.values.set('colour', 'red').set('sizes', [1, 2]);
    element.keys = ['colour', 'sizes'];
    await until(() => rows()[0] === 'red', 'the first reads');
    await until(() => rows()[1] !== '…', 'the second one');
    const form = (): string[] => [field('key').value, field('value').value];
    fill('greeting', 'hello');
    all(element, '.key')[0]!.click();
    expect(form()).to.deep.equal(['colour', 'red']);
    all(element, '.key')[1]!.click();
    expect(form(), 'what is no text').to.deep.equal(['sizes', '']);
  });

  for (const action of ['put', 'get']) {
    it(`leaves alone what is typed while a ${action} is under way`, async () => {
      ring.values.set('one', '1');
      submit(action, 'one', '1');
      fill('two', '2');
      await until(() => /Stored|is:/.test(result()), 'done');
      expect(field('key').value).to.equal('two');
      expect(field('value').value).to.equal('2');
    });
  }

  it('shows a long value as it is now, though it looks the same in the list', async () => {
    const [old, now] = ['a', 'b'].map(end => 'x'.repeat(1_000) + end) as [string, string];
    ring.values.set('long', old);
    element.keys = ['long'];
    await until(() => rows()[0]?.startsWith('xxx') === true, 'the row');
    ring.values.set('long', now);
    await until(() => {
      const [row] = all(element, '.key');
      row!.click();
      const isNew = field('value').value === now;
      if (!isNew) row!.click(); // Lets go of it.
      return isNew;
    }, 'the new value');
  });

  it('goes on with what it does when it is moved within the page', async () => {
    submit('put', 'greeting', 'hello');
    page.add(document.createElement('div')).append(element);
    await until(() => result() === 'Stored “greeting”.', 'stored');
  });

  it('treats keys and values as text', async () => {
    ring.values.set('<i>key</i>', '<img src=x onerror=alert(1)>');
    element.keys = ['<i>key</i>'];
    await until(() => rows().join() === '<img src=x onerror=alert(1)>', 'its row');
    expect(all(element, 'i, img')).to.have.length(0);
  });

  it('asks nothing without a ring, and stops asking when it is removed', async () => {
    element.keys = ['a'];
    await until(() => ring.calls.includes('get a'), 'a read');
    element.remove();
    ring.calls.length = 0;
    await sleep(100);
    expect(ring.calls).to.deep.equal([]);
    const idle = await page.show(new RingStore());
    expect(textOf(one(idle, '.result'))).to.equal('Not on a ring.');
  });
});

describe('values as text', () => {
  it('are cut when they are long, and not within a character', () => {
    const text = formatValue('😀'.repeat(1_000));
    expect(text).to.match(/^(😀)+… \(2000 characters\)$/u);
    expect(text.length).to.be.below(300);
  });

  it('show bytes as numbers', () => {
    expect(formatValue(new Uint8Array([0, 255]))).to.equal('2 bytes: 00 ff');
  });
});
