import { readFileSync } from 'node:fs';
import { Converter, ReflectionKind } from 'typedoc';

const tsconfig = JSON.parse(readFileSync(new URL('../../tsconfig.json', import.meta.url), 'utf8'));

/** The name of every entry point by its source, so that a new one needs no change here. */
export const ENTRY_NAMES = new Map(
  Object.entries(tsconfig.compilerOptions.paths).map(([name, [path]]) => [path, name]),
);

/** A TypeDoc plugin that names each module as applications import it, such as `tabring/react`. */
export function load({ converter }) {
  converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const entry of project.getChildrenByKind(ReflectionKind.Module)) {
      const path = `./src/${entry.name}`;
      entry.name = ENTRY_NAMES.get(`${path}.ts`) ?? ENTRY_NAMES.get(`${path}/index.ts`);
    }
  });
}
