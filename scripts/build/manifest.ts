import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, sep } from 'node:path';
// @ts-expect-error: the analyzer's declarations lack its functions.
import { create, ts } from '@custom-elements-manifest/analyzer';
// @ts-expect-error: and its plugins.
import { litPlugin } from '@custom-elements-manifest/analyzer/src/features/framework-plugins/lit/lit.js';
import { ROOT } from '../root.ts';
import { ENTRIES } from './entries.ts';

type Named = { readonly name?: string };

/** These types have the parts of the format that are read here. */
interface Manifest {
  readonly schemaVersion: string;
  readonly modules: readonly Module[];
}

interface Module {
  readonly path: string;
  readonly declarations: readonly ElementDeclaration[];
  readonly exports: readonly Named[];
}

interface ElementDeclaration {
  readonly name: string;
  readonly tagName?: string;
  readonly members?: readonly (Named & { readonly privacy?: string; readonly static?: boolean })[];
  readonly attributes?: readonly Named[];
  readonly events?: readonly (Named & { readonly description?: string })[];
}

const ELEMENT_SOURCE = /\/(elements|data-browser)\/.*\.ts$/;

/** Callbacks that the analyzer takes for public methods. */
const CALLBACK = /Callback$/;

/** The source files of the elements, by their paths from the root. */
export function elementSources(): Map<string, string> {
  const paths = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .map(name => posix.join('src', ...name.split(sep)))
    .filter(path => ELEMENT_SOURCE.test(path));
  return new Map(paths.toSorted().map(path => [path, readFileSync(join(ROOT, path), 'utf8')]));
}

/** The content of `custom-elements.json`. The package has no sources, so each element is listed under its first entry. */
export function createManifest(): Manifest {
  const files = Array.from(elementSources(), ([path, text]) =>
    ts.createSourceFile(path, text, ts.ScriptTarget.ES2022, true),
  );
  const { schemaVersion, modules } = create({ modules: files, plugins: litPlugin() }) as Manifest;
  const elements = modules
    .flatMap(module => module.declarations)
    .filter(({ tagName }) => tagName !== undefined);
  const unlisted = new Set(elements);
  const entries = Object.entries(ENTRIES).flatMap(([name, source]) => {
    const names = modules.find(({ path }) => path === source)?.exports.map(each => each.name);
    const own = elements.filter(
      element => names?.includes(element.name) && unlisted.delete(element),
    );
    return own.length > 0 ? [describeEntry(`dist/${name}.js`, own)] : [];
  });
  return { schemaVersion, modules: entries };
}

function describeEntry(path: string, elements: readonly ElementDeclaration[]): Module {
  const exports = elements.flatMap(({ name, tagName }) => [
    { kind: 'js', name, declaration: { name, module: path } },
    { kind: 'custom-element-definition', name: tagName, declaration: { name, module: path } },
  ]);
  const module = {
    kind: 'javascript-module',
    path,
    declarations: elements.map(publicPart),
    exports,
  };
  // These would name base classes that no entry exports.
  const text = JSON.stringify(module, (key, value: unknown) =>
    key === 'inheritedFrom' ? undefined : value,
  );
  return JSON.parse(text) as Module;
}

function publicPart(element: ElementDeclaration): object {
  return {
    ...element,
    superclass: { name: 'LitElement', package: 'lit' },
    members: element.members?.filter(
      ({ name = '', privacy = 'public', static: isStatic }) =>
        privacy === 'public' && !isStatic && !CALLBACK.test(name),
    ),
    // The analyzer also guesses events from calls of `dispatchEvent`, and takes an argument for their name.
    events: element.events?.filter(({ description }) => description !== undefined),
  };
}
