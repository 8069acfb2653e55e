import { expect } from 'chai';
import * as v from 'valibot';
import * as collections from '../../../src/services/collections/index.ts';
import { Tabring } from '../../../src/index.ts';
import { MemoryStore } from './memory-store.ts';

interface Example {
  readonly code: string;
  /** What its comments say that it prints. */
  readonly expected: readonly string[];
}

async function examples(page: string): Promise<Example[]> {
  const response = await fetch(`/${page}`);
  if (!response.ok) throw new Error(`${page}: ${response.status}`);
  return Array.from((await response.text()).matchAll(/```js\n([^]*?)```/g), ([, code = '']) => {
    const printed = code.matchAll(/console\.log\(.*\/\/ (.*)$/gm);
    return { code, expected: Array.from(printed, ([, text = '']) => text) };
  });
}

const inWords = (value: unknown): string =>
  typeof value === 'object' ? JSON.stringify(value) : String(value);

/** Runs an example with these modules, whatever their packages are called; returns what it prints. */
async function run(code: string, modules: Readonly<Record<string, object>>): Promise<string[]> {
  Object.assign(globalThis, { exampleModules: modules });
  const source = code
    .replaceAll(/import \* as (\w+) from ('[^']+');/g, 'const $1 = exampleModules[$2];')
    .replaceAll(/import (\{[^}]+\}) from ('[^']+');/g, 'const $1 = exampleModules[$2];');
  const lines: string[] = [];
  const { log } = console;
  console.log = (...values: unknown[]) => lines.push(values.map(inWords).join(' '));
  try {
    await new Promise<void>((resolve, reject) => {
      const script = document.createElement('script');
      script.type = 'module';
      script.textContent = `${source}\ndispatchEvent(new Event('example-done'));`;
      addEventListener('example-done', () => resolve(), { once: true });
      addEventListener('error', ({ message }) => reject(new Error(message)), { once: true });
      document.head.append(script);
    });
  } finally {
    console.log = log;
  }
  return lines;
}

const inMemory = { join: async () => Object.assign(new MemoryStore(), { close: async () => {} }) };

describe('the documentation of collections', () => {
  for (const [name, rings] of [
    ['in memory', inMemory],
    ['on a ring', Tabring],
  ] as const) {
    it(`has examples that print what their comments say ${name}`, async () => {
      const found = [
        ...(await examples('docs/build/collections.md')),
        ...(await examples('docs/reference/sql.md')),
      ];
      expect(found).to.have.length(3);
      for (const { code, expected } of found) {
        const modules = {
          tabring: { Tabring: rings },
          'tabring/collections': collections,
          valibot: v,
        };
        expect(expected).to.have.length.above(0);
        expect(await run(code, modules)).to.deep.equal(expected);
      }
    });
  }
});
