import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { expect } from 'chai';
import tsconfig from '../../../tsconfig.json' with { type: 'json' };

const IMPORT = /^(?:import|export) (?!type )(?:[^;']* from )?'([^']+)';/gm;

/** For each entry, the folder and the libraries that only it may load. */
const OWNED: Readonly<Record<string, RegExp>> = {
  'tabring/drive': /^(src\/apps\/drive\/|client-zip)/,
  'tabring/backup': /^(src\/apps\/backup\/|age-encryption|@scure)/,
  'tabring/grants': /^src\/apps\/grants\//,
  'tabring/yjs': /^(src\/apps\/yjs\/|yjs$|y-protocols)/,
};

const imports = new Map<string, string[]>();

function importsOf(file: string): string[] {
  if (!imports.has(file)) {
    const source = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
    const resolve = (name: string) => (name.startsWith('.') ? posix.join(file, '..', name) : name);
    imports.set(
      file,
      Array.from(source.matchAll(IMPORT), ([, name = '']) => resolve(name)),
    );
  }
  return imports.get(file)!;
}

describe('drives, backups, grants and shared text', () => {
  it('are loaded by no other entry', () => {
    for (const [entry, [path = '']] of Object.entries(tsconfig.compilerOptions.paths)) {
      const loaded = new Set([posix.normalize(path)]);
      for (const file of loaded) {
        if (/^src\/.*\.ts$/.test(file)) importsOf(file).forEach(name => loaded.add(name));
      }
      for (const [owner, pattern] of Object.entries(OWNED)) {
        const own = [...loaded].filter(name => pattern.test(name));
        if (entry.startsWith(owner)) expect(own.length, entry).to.be.above(3);
        else expect(own, entry).to.deep.equal([]);
      }
    }
  });
});
