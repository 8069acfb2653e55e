import assert from 'node:assert/strict';
import { posix } from 'node:path';
import { describe, it } from 'node:test';
import tsconfig from '../../../tsconfig.json' with { type: 'json' };
import { read } from '../documentation/pages.ts';
import {
  featuresNewerThan,
  isWithin,
  parseVersion,
  showVersions,
  type Versions,
} from './features.ts';
import { findUses } from './find-uses.ts';

/*
 * Goal: the minimum versions in docs/reference/browsers.md are exactly those that the source needs. Method: find each use of a
 * feature that MDN's data dates later than the ring's minimum, and follow the imports of each entry. This sees globals,
 * members, algorithms of WebCrypto, CSS and HTML. It does not see options, events, dependencies or the text of workers.
 */

/** Features that raise no minimum, with the files that work without them. */
const OPTIONAL: readonly [feature: RegExp, file: RegExp][] = [
  // With a fallback.
  [/IDBFactory\.databases/, /store\/(layer-storage|offline-store|store-claims)/],
  [/Symbol\.asyncDispose/, /lifecycle\/closing/],
  [/Intl\.Segmenter/, /search-terms/],
  [/requestVideoFrameCallback|MediaStreamTrackProcessor/, /capture-video/],
  [/MediaStreamTrackGenerator/, /picture-track/],
  [
    /api\.(Audio(Data|Decoder|Encoder)|EncodedAudioChunk)/,
    /streams\/.*(audio-sender|audio-player|codecs)/,
  ],
  // Read as undefined, or never fired.
  [/RTCErrorEvent/, /channel-port/],
  [/RTCPeerConnectionIceErrorEvent/, /route-watch/],
  [/outputLatency/, /audio-context/],
  [/pictureInPictureElement/, /streams\/watch/],
  // Ignored without harm.
  [/playsinline/i, /./],
  [
    /css\.properties\.(-webkit-tap-highlight-color|field-sizing|forced-color-adjust|text-wrap|user-select)/,
    /./,
  ],
];

/** Scripts that an entry needs and does not import. */
const SCRIPTS: Readonly<Record<string, readonly string[]>> = {
  'tabring/sites/elements': ['src/apps/sites/host/boot.ts', 'src/apps/sites/host/worker.ts'],
};

const ENTRIES = new Map(
  Object.entries(tsconfig.compilerOptions.paths).map(([name, [path = '']]) => [
    name,
    posix.normalize(path),
  ]),
);

/** The versions of each entry in the table. */
function documented(): Map<string, Versions> {
  const rows = read('docs/reference/browsers.md').matchAll(
    /^\| (`tabring.*?)\|(.+?)\|(.+?)\|(.+?)\|/gm,
  );
  return new Map(
    [...rows].flatMap(([, names = '', ...versions]) =>
      Array.from(
        names.matchAll(/`(.+?)`/g),
        ([, name = '']) => [name, versions.map(parseVersion)] as const,
      ),
    ),
  );
}

describe('the minimum browser versions', () => {
  const table = documented();
  const base = table.get('tabring')!;
  const newer = featuresNewerThan(base);
  const uses = findUses(new Set(newer.keys()));
  const isOptional = (feature: string, file: string): boolean =>
    OPTIONAL.some(([features, files]) => features.test(feature) && files.test(file));
  const requiredBy = (file: string): string[] =>
    [...uses.get(file)!.features].filter(feature => !isOptional(feature, file));

  /** A bundler drops the hooks that a page does not use, so those of React and Vue count without their services. */
  function filesOf(entry: string): Set<string> {
    const files = new Set([ENTRIES.get(entry)!, ...(SCRIPTS[entry] ?? [])]);
    for (const file of files) {
      for (const path of uses.get(file)!.imports) {
        const target = posix.join(file, '..', path);
        if (
          !/^tabring\/(react|vue)$/.test(entry) ||
          /^src\/(react\/|vue\/|kit\/memberships)/.test(target)
        ) {
          files.add(target);
        }
      }
    }
    return files;
  }

  it('are stated for every entry of the package, and the error of an old browser names those of the ring', () => {
    const { exports } = JSON.parse(read('package.json')) as { exports: object };
    const names = Object.keys(exports).filter(name => name !== './package.json');
    assert.deepEqual([...table.keys()].sort(), names.map(name => `tabring${name.slice(1)}`).sort());
    const [, ...named] = /Edge (\S+), Firefox (\S+), Safari (\S+),/.exec(
      read('src/runtime/platform.ts'),
    )!;
    assert.deepEqual(named.map(parseVersion), base);
  });

  for (const [entry, minimum] of table) {
    it(`of ${entry} are those that it needs`, () => {
      const needs = [...filesOf(entry)].flatMap(file =>
        requiredBy(file).map(feature => ({ file, feature, versions: newer.get(feature)! })),
      );
      const tooNew = needs
        .filter(({ versions }) => !isWithin(versions, minimum))
        .map(
          ({ file, feature, versions }) => `${file}: ${feature} needs ${showVersions(versions)}`,
        );
      const advice =
        'Avoid it, add a fallback and list it in OPTIONAL, or raise the minimum in docs/reference/browsers.md.';
      assert.deepEqual(tooNew, [], [...tooNew, advice].join('\n'));
      const least = base.map((version, i) =>
        Math.max(version, ...needs.map(({ versions }) => versions[i]!)),
      );
      assert.equal(showVersions(minimum), showVersions(least));
    });
  }

  it('cover the files that no entry imports', () => {
    const imported = new Set([...table.keys()].flatMap(entry => [...filesOf(entry)]));
    const others = [...uses.keys()].filter(file => file.startsWith('src/') && !imported.has(file));
    assert.deepEqual(
      others.flatMap(file => requiredBy(file).map(feature => `${file}: ${feature}`)),
      [],
    );
  });

  it('would be raised by each kind of new feature', () => {
    assert.deepEqual([...uses.get('test/project/browsers/too-new.ts')!.features].sort(), [
      'api.HTMLElement.showPopover',
      'api.HTMLVideoElement.requestVideoFrameCallback',
      'api.ReadableStream.@@asyncIterator',
      'api.Response.bytes',
      'api.SubtleCrypto.generateKey.x25519',
      'api.URL.canParse_static',
      'api.VideoEncoder',
      'css.at-rules.starting-style',
      'css.properties.field-sizing',
      'css.selectors.state',
      'css.types.color.light-dark',
      'html.global_attributes.popover',
      'javascript.builtins.Intl.Segmenter',
      'javascript.builtins.Iterator.toArray',
      'javascript.builtins.Object.groupBy',
      'javascript.builtins.Set.union',
    ]);
  });
});
