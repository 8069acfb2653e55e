import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { ROOT } from '../../support/runner/files.ts';
import { mutate, type Mutant } from './mutant.ts';

/** What tests of the core need to run. */
const COPIED = [
  'src',
  'test',
  'scripts',
  'bench',
  'demo',
  'member',
  'signaling',
  'package.json',
  'tsconfig.json',
];

/** A copy of the sources and tests, to plant defects in; the working tree is never touched. */
export class Tree {
  readonly folder: string = mkdtempSync(join(tmpdir(), 'tabring-mutants-'));
  readonly #onExit = () => this.remove();

  constructor() {
    process.once('exit', this.#onExit); // However the run ends, no copy stays behind.
    const filter = (path: string): boolean => !path.endsWith('node_modules');
    for (const name of COPIED) {
      cpSync(resolve(ROOT, name), join(this.folder, name), { recursive: true, filter });
    }
    symlinkSync(resolve(ROOT, 'node_modules'), join(this.folder, 'node_modules'), 'junction');
  }

  has(file: string): boolean {
    return existsSync(join(this.folder, file));
  }

  /**
   * With the defect in it; the returned function takes it out again. Throws `Error` unless the
   * mutant's source is in its file exactly once.
   */
  plant(mutant: Mutant): () => void {
    const path = join(this.folder, mutant.file);
    const original = readFileSync(path, 'utf8');
    writeFileSync(path, mutate(mutant, original));
    return () => writeFileSync(path, original);
  }

  remove(): void {
    process.off('exit', this.#onExit);
    rmSync(this.folder, { recursive: true, force: true });
  }
}
