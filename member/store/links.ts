import { linkSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { namesIn } from './layout.ts';

/** A folder whose time is younger than this may change again without getting another one. */
const SETTLED_MS = 3_000;

/**
 * Keeps a hard link to each file below a folder. That takes no room, and the files survive if the browser deletes
 * them. It works because the browser only appends to these files, or replaces them.
 */
export class Links {
  readonly #source: string;
  readonly #target: string;
  /** The folders that need no new look while they have this time, and their subfolders. */
  #seen = new Map<string, { readonly mtimeMs: number; readonly folders: string[] }>();
  #outdated: string[] = [];

  constructor(source: string, target: string) {
    this.#source = source;
    this.#target = target;
  }

  /** Call it only while the source is intact. A deleted file keeps its link until the next call. */
  update(): void {
    for (const path of this.#outdated.splice(0)) {
      rmSync(join(this.#target, path), { recursive: true, force: true });
    }
    const before = this.#seen;
    this.#seen = new Map();
    const visit = (path: string): void => {
      const { mtimeMs } = statSync(join(this.#source, path), { throwIfNoEntry: false }) ?? {};
      if (mtimeMs === undefined) return;
      const known = before.get(path);
      const folders = known?.mtimeMs === mtimeMs ? known.folders : this.#link(path);
      if (Date.now() - mtimeMs > SETTLED_MS) this.#seen.set(path, { mtimeMs, folders });
      folders.forEach(visit);
    };
    visit('');
  }

  remove(): void {
    rmSync(this.#target, { recursive: true, force: true });
    this.#seen.clear();
  }

  /** Returns the subfolders. */
  #link(folder: string): string[] {
    mkdirSync(join(this.#target, folder), { recursive: true });
    const names = new Set(namesIn(join(this.#source, folder)));
    const gone = namesIn(join(this.#target, folder)).filter(name => !names.has(name));
    this.#outdated.push(...gone.map(name => join(folder, name)));
    const folders: string[] = [];
    for (const name of names) {
      const file = join(this.#source, folder, name);
      const link = join(this.#target, folder, name);
      const [own, linked] = [file, link].map(path => statSync(path, { throwIfNoEntry: false }));
      if (own?.isDirectory()) folders.push(join(folder, name));
      else if (own && own.ino !== linked?.ino) {
        rmSync(link, { force: true });
        linkSync(file, link);
      }
    }
    return folders;
  }
}
