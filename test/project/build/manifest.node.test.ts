import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { LitElement } from 'lit';
import { ENTRIES } from '../../../scripts/build/entries.ts';
import { createManifest, elementSources } from '../../../scripts/build/manifest.ts';
import { read } from '../documentation/pages.ts';

/*
 * Goal: `custom-elements.json` has every tag, attribute and event. Method: compare it with the classes that the entries
 * export, and with the events that their sources create. Neither depends on the comments that the analyzer reads.
 */

/** `<ring-drive>` uses these in its shadow root, and no entry exports them. */
const INNER_TAGS = new Set(['ring-drive-dialog', 'ring-drive-preview']);

const sources = elementSources();
const allSource = [...sources.values()].join('\n');

const namesOf = (list: readonly { name?: string }[] = []) =>
  list.map(({ name = '' }) => name).sort();

/** The events that the element's file creates, directly or by a class. */
function eventsOf(tag: string): string[] {
  const source = [...sources.values()].find(text => text.includes(`@customElement('${tag}')`))!;
  const names = Array.from(
    source.matchAll(/new (\w*Event)\((?:'(\w+)')?/g),
    ([, type, name]) =>
      name ?? new RegExp(`class ${type} [^]*?super\\('(\\w+)'`).exec(allSource)![1]!,
  );
  return [...new Set(names)].sort();
}

describe('custom-elements.json', () => {
  const elements = createManifest().modules.flatMap(({ path, declarations }) =>
    declarations.map(element => ({ path, ...element })),
  );

  it('has every tag', () => {
    const tags = Array.from(allSource.matchAll(/^@customElement\('(.+)'\)/gm), ([, tag]) => tag!);
    assert.deepEqual(
      elements.map(({ tagName }) => tagName!).sort(),
      tags.filter(tag => !INNER_TAGS.has(tag)).sort(),
    );
  });

  for (const { path, name, tagName = '', attributes, events } of elements) {
    it(`has the entry, the attributes and the events of <${tagName}>`, async () => {
      const source = ENTRIES[path.slice('dist/'.length, -'.js'.length) as keyof typeof ENTRIES];
      const entry = (await import(`../../../${source}`)) as Record<string, typeof LitElement>;
      assert.equal(entry[name], customElements.get(tagName));
      const declared = [...entry[name]!.elementProperties].flatMap(([property, { attribute }]) => {
        if (attribute === false) return [];
        return typeof attribute === 'string' ? attribute : String(property).toLowerCase();
      });
      assert.deepEqual(namesOf(attributes), declared.sort());
      assert.deepEqual(namesOf(events), eventsOf(tagName));
    });
  }

  it('has the same tags and events as the types for Vue', () => {
    const rows = read('src/elements/vue.ts').matchAll(/^ {2}'([\w-]+)': (.+);$/gm);
    assert.deepEqual(
      new Map(
        Array.from(rows, ([, tag, events]) => [tag, events!.match(/\w+(?=')/g)?.sort() ?? []]),
      ),
      new Map(elements.map(({ tagName, events }) => [tagName, namesOf(events)])),
    );
  });
});
