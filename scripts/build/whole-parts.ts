import type { Plugin } from 'vite';

/** As the sources write it: see `src/runtime/part.ts`. */
const PART = /new Part\(\(\) => import\('([^']+)'\)\)/g;

/**
 * For builds of one file, where nothing is loaded later: its parts are ordinary imports there. Bundlers
 * wrap a module that is imported dynamically, and keep all of its names, which makes 3 kB.
 */
export const WHOLE_PARTS: Plugin = {
  name: 'tabring:whole-parts',
  enforce: 'pre',
  transform(code) {
    const imports: string[] = [];
    const whole = code.replace(PART, (_, path: string) => {
      const name = `tabringPart${imports.length}`;
      imports.push(`import * as ${name} from '${path}';`);
      return `new Part(() => Promise.resolve(${name}))`;
    });
    return imports.length === 0 ? null : { code: `${whole}\n${imports.join('\n')}`, map: null };
  },
};
