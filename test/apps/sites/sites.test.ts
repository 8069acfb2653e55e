import { expect } from 'chai';
import type { Files } from '../../../src/services/files/index.ts';
import { openSites, type Visit } from '../../../src/apps/sites/index.ts';
import { requestFor } from '../../../src/apps/sites/visit.ts';
import { simulateFiles } from '../../services/files/world.ts';
import { codeOf } from '../../support/errors.ts';

const HOUR_MS = 3_600_000;

async function read(visit: Visit, path: string): Promise<string> {
  const response = await visit.fetch(path);
  return `${response.status} ${response.headers.get('location') ?? (await response.text())}`;
}

/** Follows the pins of these files. Returns the set of `id name`. */
function watchPins(files: Files): Set<string> {
  const pins = new Set<string>();
  const within = files.in.bind(files);
  files.in = tx => ({
    pin: (id, name) =>
      within(tx)
        .pin(id, name)
        .then(() => void pins.add(`${id} ${name}`)),
    unpin: (id, name) =>
      within(tx)
        .unpin(id, name)
        .then(() => void pins.delete(`${id} ${name}`)),
  });
  return pins;
}

describe('sites (simulated)', () => {
  it('serves a folder as a web server does, and switches versions in one step', () =>
    simulateFiles(2, async ({ files: [first, second] }) => {
      const [author, reader] = [openSites(first!), openSites(second!)];
      const { id } = await first!.add('added before');
      const old = await author.publish('caf\u00e9', [
        { path: 'index.html', data: 'old' },
        { path: 'a/index.html', id },
        { path: 'empty.css', data: '' },
      ]);
      expect(old).to.include({ fileCount: 3, size: 15, isCurrent: true });
      const visit = await reader.visit('cafe\u0301');
      await author.publish('caf\u00e9', { 'index.html': 'new', '404.html': 'missing' });
      const paths = ['/', '/a?q', '/a/', '/a/../empty.css', '/404.html'];
      expect(await Promise.all(paths.map(path => read(visit, path)))).to.deep.equal([
        '200 old',
        '302 https://site.invalid/a/?q',
        '200 added before',
        '200 ',
        '404 This site has no such page.',
      ]);
      expect(await codeOf(visit.fetch('/', { signal: AbortSignal.abort() }))).to.equal('aborted');
      const { headers } = await visit.fetch('empty.css');
      expect(headers.get('content-type')).to.equal('text/css; charset=utf-8');
      expect(await read(await reader.visit('caf\u00e9'), '/a/')).to.equal('404 missing');

      expect((await reader.rollback('caf\u00e9')).id).to.equal(old.id);
      expect(await read(await author.visit('caf\u00e9'), '/')).to.equal('200 old');
      expect(await codeOf(reader.rollback('caf\u00e9'))).to.equal('not-found');
      expect(await reader.list()).to.deep.equal(['caf\u00e9']);
      await reader.remove('caf\u00e9');
      expect([await author.list(), await author.versions('caf\u00e9')]).to.deep.equal([[], []]);
      expect(await codeOf(author.visit('caf\u00e9'))).to.equal('not-found');
    }));

  it('answers a navigation to an unknown path with the fallback page, and no other request', () =>
    simulateFiles(1, async ({ files: [files] }) => {
      const sites = openSites(files!);
      const answers = async (): Promise<string[]> => {
        const visit = await sites.visit('app');
        const request = requestFor('/users/7.1', 'iframe');
        const { body, status } = await visit.answer(request, new AbortController().signal);
        return [
          `${status} ${await new Response(body?.(0)).text()}`,
          await read(visit, '/users/7.1'),
        ];
      };
      const folder = { 'index.html': 'index', 'app.html': 'app' };
      await sites.publish('app', folder);
      expect(await answers()).to.deep.equal(['200 index', '404 This site has no such page.']);
      await sites.publish('app', { ...folder, '404.html': 'missing' }, { fallback: 'app.html' });
      expect(await answers()).to.deep.equal(['200 app', '404 missing']);
      await sites.publish('app', { ...folder, '404.html': 'missing' });
      expect(await answers()).to.deep.equal(['404 missing', '404 missing']);
      expect((await sites.rollback('app')).fallback).to.equal('app.html');
      const onProgress = (): void => expect.fail('a file was added');
      for (const fallback of ['none.html', '/app.html', '', 1 as never]) {
        const publishing = sites.publish('app', folder, { fallback, onProgress });
        expect(await codeOf(publishing)).to.equal('invalid-argument');
      }
      expect(await answers()).to.deep.equal(['200 app', '404 missing']);
    }));

  it('keeps the published version if a folder is refused', () =>
    simulateFiles(1, async ({ files: [files] }) => {
      const sites = openSites(files!);
      const version = await sites.publish('a', { 'index.html': 'kept' });
      const folders = [
        ...['../up', '/root', 'a//b', 'tabring-site.html', 'x'.repeat(1025)].map(path => ({
          [path]: '',
        })),
        ...[{}, { '\u00e9': '', 'e\u0301': '' }, null as never, [null] as never],
      ];
      for (const folder of folders) {
        expect(await codeOf(sites.publish('a', folder))).to.equal('invalid-argument');
      }
      expect(await codeOf(sites.publish('a', [{ path: 'a', id: '0'.repeat(64) }]))).to.equal(
        'not-found',
      );
      const many = Array.from({ length: 10_001 }, (_, i) => ({ path: `${i}`, data: '' }));
      const onProgress = (): void => expect.fail('a file was added');
      expect(await codeOf(sites.publish('a', many, { onProgress }))).to.equal('too-large');
      expect(await sites.versions('a')).to.deep.equal([version]);
    }));

  it('pins the files of five versions, and leaves no pin of a failed or removed one', () =>
    simulateFiles(1, async ({ files: [files], simulation }) => {
      const pins = watchPins(files!);
      const sites = openSites(files!);
      const folder = Object.fromEntries(Array.from({ length: 130 }, (_, i) => [`${i}`, `${i}`]));
      const aborting = new AbortController();
      const add = pins.add.bind(pins);
      pins.add = pin => (pins.size === 60 && aborting.abort(), add(pin));
      expect(await codeOf(sites.publish('a', folder, { signal: aborting.signal }))).to.equal(
        'aborted',
      );
      expect(await sites.list()).to.deep.equal([]);

      simulation.setClockOffset(files!.ring, 25 * HOUR_MS);
      await sites.publish('a', { same: 'same' });
      expect(pins.size, 'one clock alone ends no publication').to.be.above(50);
      await simulation.join({ network: files!.ring.network }, { clockOffsetMs: 25 * HOUR_MS });
      await simulation.sleep(500);
      for (let i = 0; i < 7; i++) await sites.publish('a', { same: 'same', other: `${i}` });
      expect(await sites.versions('a')).to.have.length(5);
      expect(pins.size).to.equal(5 * 3);
      await sites.remove('a');
      expect(pins.size).to.equal(0);
      expect(await files!.ring.get('sites/site/a')).to.equal(undefined);
    }));
});
