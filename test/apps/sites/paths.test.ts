import { expect } from 'chai';
import * as fc from 'fast-check';
import { SitesError } from '../../../src/apps/sites/index.ts';
import { checkHost } from '../../../src/apps/sites/origin.ts';
import { checkPath, pathOfUrl } from '../../../src/apps/sites/paths.ts';

const RUNS = { seed: 1, numRuns: 500 };
const PARTS = [
  '/',
  '.',
  '..',
  '\\',
  '%',
  '%2F',
  '%2e',
  '?',
  '#',
  ' ',
  'a',
  '\u00e9',
  'e\u0301',
  '🌞',
  '<b>',
  '\0',
  '\ud800',
];
const TEXT = fc.array(fc.constantFrom(...PARTS), { maxLength: 6 }).map(parts => parts.join(''));

const urlOf = (path: string): URL =>
  new URL(`https://site.invalid/${path.split('/').map(encodeURIComponent).join('/')}`);

describe('the path of a file in a site', () => {
  it('is refused, or found by its URL in both Unicode forms', async () => {
    let acceptedCount = 0;
    const isFound = (given: string): void => {
      let path: string;
      try {
        path = checkPath(given);
      } catch (error) {
        return void expect(error).to.be.instanceOf(SitesError);
      }
      acceptedCount++;
      for (const form of ['NFC', 'NFD']) {
        expect(pathOfUrl(urlOf(given.normalize(form)).pathname)).to.equal(path);
      }
    };
    await fc.assert(fc.property(TEXT, isFound), RUNS);
    expect(acceptedCount).to.be.within(100, 400);
  });

  it('never leaves the root, whatever a URL says', async () => {
    const staysInside = (text: string): boolean =>
      !pathOfUrl(new URL(`https://site.invalid/${text}`).pathname)
        ?.split('/')
        .includes('..');
    await fc.assert(fc.property(TEXT, staysInside), RUNS);
    expect(['/', '/a/', '/100%', '/%ff', '/a%2Fb'].map(pathOfUrl)).to.deep.equal([
      ...['index.html', 'a/index.html', '100%', null, null],
    ]);
  });
});

describe('a host of sites', () => {
  it('is a secure origin with subdomains, apart from the application', () => {
    for (const host of ['https://sites.example.net', 'http://localhost:8080/']) {
      expect(checkHost(host, 'app.example.org').href).to.contain(host);
    }
    const refused = [
      ...['sites.example.net', 'http://sites.example.net', 'https://example.net/sites'],
      ...['https://127.0.0.1', 'https://example.org', 'https://sites.app.example.org'],
    ];
    for (const host of refused) {
      expect(() => checkHost(host, 'app.example.org'), host).to.throw(SitesError);
    }
  });
});
