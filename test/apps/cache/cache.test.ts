import { createHash } from 'node:crypto';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { CacheError, webCache, type CachedFetch } from '../../../src/apps/cache/index.ts';
import { matchesIntegrity } from '../../../src/apps/cache/integrity.ts';
import { freshnessOf } from '../../../src/apps/cache/responses.ts';
import { simulateFiles, type FilesWorld } from '../../services/files/world.ts';
import { restoredStubs } from '../../support/stubs.ts';

const PREFIX = 'https://origin.invalid/public/';
const PUBLIC = { 'content-type': 'text/plain', 'cache-control': 'max-age=60' };
const EXPOSED = 'access-control-expose-headers';

/** Later than every simulated time, so it adds no age. */
const DATE = 'Fri, 01 Jan 2100 00:00:00 GMT';

interface Caches {
  readonly caches: readonly CachedFetch[];
  /** The URLs that the origin was asked for. */
  readonly asked: readonly string[];
}

/** Each response of the origin has the number of its request as its body. */
function cachesOf({ files, simulation }: FilesWorld, headers: HeadersInit = PUBLIC): Caches {
  const asked: string[] = [];
  const origin: typeof fetch = async input => {
    const count = asked.push(new Request(input).url);
    await simulation.sleep(100);
    return new Response(`${count}`, { headers });
  };
  return {
    asked,
    caches: files.map(each => webCache(each, { prefixes: [PREFIX], fetch: origin })),
  };
}

/** Fetches, and then gives the entry time to be stored. */
async function text(
  world: FilesWorld,
  cache: CachedFetch,
  init?: RequestInit,
  path = 'a',
): Promise<string> {
  const body = await world.rings[0]!.environment.external(
    (await cache(PREFIX + path, init)).text(),
  );
  await world.simulation.sleep(1_000);
  return body;
}

describe('the web cache (simulated)', () => {
  const stubs = restoredStubs();

  it('asks the origin once for a crowd', () =>
    simulateFiles(4, async world => {
      const { caches, asked } = cachesOf(world);
      const paths = ['a', 'b', 'c', 'a#fragment'];
      await Promise.all(caches.flatMap(cache => paths.map(path => cache(PREFIX + path))));
      expect(asked).to.have.length(3);
    }));

  it('shares responses with a browser whose clock is wrong, in both directions', () =>
    simulateFiles(3, async world => {
      const [a, b] = cachesOf(world).caches;
      world.simulation.setClockOffset(world.rings[0]!, 86_400_000);
      expect([await text(world, a!), await text(world, b!)]).to.deep.equal(['1', '1']);
      expect([await text(world, b!, {}, 'b'), await text(world, a!, {}, 'b')]).to.deep.equal([
        '2',
        '2',
      ]);
    }));

  it('counts the age from the first fetch, and asks the origin when it is stale or its holder is dead', () =>
    simulateFiles(4, async world => {
      const [a, b, c] = cachesOf(world, { ...PUBLIC, age: '20' }).caches;
      expect(await text(world, a!)).to.equal('1');
      await world.simulation.sleep(30_000);
      expect([await text(world, b!), await text(world, b!)]).to.deep.equal(['1', '1']);
      expect(b!.metrics()).to.include({ fromPeers: 1, fromDisk: 1, fromOrigin: 0 });
      expect(Number((await b!(`${PREFIX}a`)).headers.get('age'))).to.be.within(52, 56);
      await world.simulation.sleep(8_000);
      expect(await text(world, b!)).to.equal('2');
      world.crash(world.files[1]!);
      const startMs = world.rings[2]!.environment.now();
      await c!(`${PREFIX}a`);
      expect(c!.metrics().fromOrigin).to.equal(1);
      expect(world.rings[2]!.environment.now() - startMs).to.be.below(1_000);
    }));

  it('lets the others go on at once when the first request fails', () =>
    simulateFiles(2, async world => {
      const { environment } = world.rings[0]!;
      const broken = async (): Promise<Response> => {
        await world.simulation.sleep(1_000);
        throw new TypeError('offline');
      };
      const failing = webCache(world.files[0]!, { prefixes: [PREFIX], fetch: broken });
      const first = failing(`${PREFIX}a`).catch(String);
      await world.simulation.sleep(500);
      const startMs = environment.now();
      expect((await cachesOf(world).caches[1]!(`${PREFIX}a`)).status).to.equal(200);
      expect(environment.now() - startMs).to.be.within(500, 1_500);
      expect(await first).to.equal('TypeError: offline');
    }));

  it('leaves other requests to the origin', () =>
    simulateFiles(1, async world => {
      const [cache] = cachesOf(world).caches;
      await text(world, cache!);
      const inits: RequestInit[] = [
        ...([{ method: 'HEAD' }, { credentials: 'include' }, { cache: 'no-store' }] as const),
        ...['authorization', 'range', 'accept-language'].map(name => ({
          headers: { [name]: 'x' },
        })),
      ];
      for (const init of inits) {
        expect(await text(world, cache!, init), JSON.stringify(init)).to.not.equal('1');
      }
      for (const _ of [1, 2]) await text(world, cache!, {}, '../account');
      expect(cache!.metrics()).to.include({ fromOrigin: 1, fromDisk: 0 });
      expect(await text(world, cache!)).to.equal('1');
      await cache!.close();
      expect(await text(world, cache!), 'after close').to.not.equal('1');
      expect(() => webCache(world.files[0]!, { prefixes: ['data:,'] })).to.throw(CacheError);
    }));

  for (const init of [
    { method: 'POST' },
    { method: 'DELETE', credentials: 'include' },
    { cache: 'reload' },
    { cache: 'no-cache' },
  ] as const) {
    it(`uses no earlier response after ${JSON.stringify(init)}, in any browser and for any \`Accept\``, () =>
      simulateFiles(2, async world => {
        const [a, b] = cachesOf(world).caches;
        const csv = { headers: { accept: 'text/csv' } };
        expect([await text(world, a!), await text(world, a!, csv)]).to.deep.equal(['1', '2']);

        await a!(`${PREFIX}a#fragment`, init);
        expect([await text(world, b!), await text(world, b!, csv)]).to.deep.equal(['4', '5']);
        expect([await text(world, a!), await text(world, a!, csv)]).to.deep.equal(['4', '5']);
      }));
  }

  it('does not store a response that a change has overtaken', () =>
    simulateFiles(2, async world => {
      const slow: typeof fetch = async () => {
        await world.simulation.sleep(2_000);
        return new Response('old', { headers: PUBLIC });
      };
      const reading = text(world, webCache(world.files[0]!, { prefixes: [PREFIX], fetch: slow }));
      await world.simulation.sleep(1_000);

      const [a, b] = cachesOf(world).caches;
      await b!(`${PREFIX}a`, { method: 'PUT' });
      expect(await reading).to.equal('old');
      expect([await text(world, a!), await text(world, b!)]).to.deep.equal(['2', '2']);
    }));

  it('ends the responses of the URL that a change names as its location', () =>
    simulateFiles(1, async world => {
      const [cache] = cachesOf(world, { ...PUBLIC, location: 'public/a' }).caches;
      await text(world, cache!);
      await cache!(new URL('../edit', PREFIX), { method: 'POST' });
      expect(await text(world, cache!)).to.equal('3');
    }));

  it('answers a change while the ring is unreachable, and uses no earlier response afterwards', () =>
    simulateFiles(4, async world => {
      const { simulation, rings } = world;
      const [a, b] = cachesOf(world).caches;
      await text(world, a!);

      simulation.partition([[simulation.tabOf(rings[0]!).id]]);
      const startMs = rings[0]!.environment.now();
      await a!(`${PREFIX}a`, { method: 'POST' });
      expect(rings[0]!.environment.now() - startMs).to.be.below(4_000);

      await simulation.sleep(35_000);
      simulation.heal();
      await simulation.sleep(15_000);
      expect(await text(world, a!)).to.equal('3');
      expect(await text(world, b!)).to.not.equal('1');
    }));

  it('passes `Accept` on, and shares a response only among requests with the same value', () =>
    simulateFiles(2, async world => {
      const asked: (string | null)[] = [];
      // Another origin may hide its `Vary`.
      for (const [path, vary] of [
        ['varies', { vary: 'Accept' }],
        ['hides', {}],
      ] as const) {
        const origin: typeof fetch = async (input, init) => {
          asked.push(new Request(input, init).headers.get('accept'));
          return new Response(asked.at(-1) ?? '*/*', { headers: { ...PUBLIC, ...vary } });
        };
        for (const files of world.files) {
          const cache = webCache(files, { prefixes: [PREFIX], fetch: origin });
          expect(await text(world, cache, {}, path)).to.equal('*/*');
          for (const accept of ['application/json', 'text/csv', '*/*']) {
            expect(await text(world, cache, { headers: { accept } }, path)).to.equal(accept);
          }
        }
        expect(asked.splice(0)).to.deep.equal([null, 'application/json', 'text/csv']);
      }
    }));

  for (const [name, visible, sharing] of [
    ['nothing', {}, ['1', '2', '3']],
    ['`Vary`, but no age', { vary: 'Origin' }, ['1', '2', '3']],
    ['`Age`, and perhaps not `Date`', { age: '0', vary: 'Origin' }, ['1', '2', '3']],
    ['`Date`, and perhaps not `Age`', { date: DATE, vary: 'Origin' }, ['1', '2', '3']],
    ['a list without `Age`', { date: DATE, [EXPOSED]: `Date, ${EXPOSED}` }, ['1', '2', '3']],
    ['its age, and perhaps not `Vary`', { age: '0', date: DATE }, ['1', '1', '2']],
    ['its age and `Vary`', { age: '0', date: DATE, vary: 'Origin' }, ['1', '1', '1']],
    ['a list of all three', { [EXPOSED]: `Vary, Age, Date, ${EXPOSED}` }, ['1', '1', '1']],
    ['all headers', { [EXPOSED]: '*' }, ['1', '1', '1']],
  ] as const) {
    it(`shares what it can judge if another origin exposes ${name}`, () =>
      simulateFiles(3, async world => {
        let count = 0;
        const origin: typeof fetch = async () => {
          const response = new Response(`${++count}`, { headers: { ...PUBLIC, ...visible } });
          return Object.defineProperty(response, 'type', { value: 'cors' });
        };

        const bodies: string[] = [];
        for (const [at, language] of ['de', 'de', 'en'].entries()) {
          stubs.replace(Navigator.prototype, 'languages', [language]);
          const cache = webCache(world.files[at]!, { prefixes: [PREFIX], fetch: origin });
          bodies.push(await text(world, cache));
        }
        expect(bodies).to.deep.equal(sharing);
      }));
  }

  it('takes a script from a peer only if it has the expected hash', () =>
    simulateFiles(2, async world => {
      const [a, b] = cachesOf(world, { ...PUBLIC, 'content-type': 'text/javascript' }).caches;
      const of = (body: string): RequestInit => ({
        integrity: `sha256-${createHash('sha256').update(body).digest('base64')}`,
      });
      expect(await text(world, a!)).to.equal('1');
      expect(await text(world, b!, of('1'))).to.equal('1');
      expect(await text(world, b!, of('2'))).to.equal('2');
      expect(await text(world, a!)).to.equal('3');
    }));
});

describe('the lifetime of a response', () => {
  const now = Date.UTC(2030, 0, 1);
  const date = (seconds: number): string => new Date(now + seconds * 1000).toUTCString();
  const lifeOf = (headers: Record<string, string>, status = 200): number | null => {
    const freshness = freshnessOf(new Response('', { status, headers }), now);
    return freshness && (freshness.expiresAt - now) / 1000;
  };

  it('is what is left of an explicit one', () => {
    expect(
      lifeOf({ 'cache-control': 'max-age=60, s-maxage=30', vary: 'Accept-Encoding' }),
    ).to.equal(30);
    expect(lifeOf({ ...PUBLIC, date: date(-45), age: '10' })).to.equal(15);
    expect(lifeOf({ expires: date(90) })).to.equal(90);
  });

  it('is none if a shared cache must not use it', () => {
    const controls = ['private', 'Private', 'no-store', 'no-cache', 'private="x"', 's-maxage=0'];
    const refused = [
      ...controls.map(control => ({ 'cache-control': `max-age=60, ${control}` })),
      ...['*', 'cookie', 'accept, accept-language'].map(vary => ({ ...PUBLIC, vary })),
      ...[{ 'last-modified': date(-1e6) }, { 'cache-control': 'immutable' }, { expires: '0' }],
      { ...PUBLIC, age: '60' },
    ];
    for (const headers of refused) expect(lifeOf(headers), JSON.stringify(headers)).to.equal(null);
    expect(lifeOf(PUBLIC, 404)).to.equal(null);
  });
});

describe('an integrity value', () => {
  it('matches if a hash of its strongest algorithm does', () => {
    const item = fc.record({
      size: fc.constantFrom(256, 384, 512),
      of: fc.constantFrom('right', 'wrong'),
    });
    const decides = async (
      items: { size: number; of: string }[],
      junk: string,
    ): Promise<boolean> => {
      const hashes = items.map(
        ({ size, of }) => `sha${size}-${createHash(`sha${size}`).update(of).digest('base64')}`,
      );
      const strongest = Math.max(...items.map(({ size }) => size));
      const expected = items.some(({ size, of }) => size === strongest && of === 'right');
      return (
        (await matchesIntegrity(new Blob(['right']), [junk, ...hashes].join(' '))) === expected
      );
    };
    return fc.assert(fc.property(fc.array(item, { maxLength: 3 }), fc.string(), decides), {
      seed: 1,
    });
  });
});
