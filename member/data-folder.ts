import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../src/core/kernel/errors.ts';
import type { Settings } from './page/report.ts';

/** The browser creates this folder at its first start. */
export const PROFILE = 'Default';

/**
 * A new folder has this file until its first join, and so may found a network that has no data.
 * Stored: so folders from before 0.4.0 count as used, even if a hand-over has emptied them.
 */
export const IS_NEW = 'new-folder';

/** The operator creates this file to found an empty network, even if the signaling server knows of its data. */
export const MAY_FOUND = 'may-found';

export const MARKS = 'marks.json';

/** Begins the name of the folder that `restore` fills. It stays only if that command is killed. */
export const PARTIAL_RESTORE = 'partial-restore-';

const IS_NEW_TEXT =
  'While this file exists, tabring-member may found an empty network. It is removed at the first join.\n';

/** The folder of an always-on peer: the browser's profile, and whether it has ever belonged to a network. */
export class DataFolder {
  readonly path: string;
  /** The file with which the operator lets the peer start afresh. */
  readonly mayFoundFile: string;
  /** Where the signaling server of `--serve-signaling` keeps its marks. */
  readonly marksFile: string;
  readonly #isNewFile: string;

  /** Creates the folder if it is missing. Throws an `Error` that says why it cannot. */
  constructor(path: string) {
    this.path = path;
    this.mayFoundFile = join(path, MAY_FOUND);
    this.marksFile = join(path, MARKS);
    this.#isNewFile = join(path, IS_NEW);
    const names = existsSync(path) && statSync(path).isDirectory() ? readdirSync(path) : [];
    if (!names.includes(PROFILE) && names.some(name => name.startsWith(PARTIAL_RESTORE))) {
      throw new Error(`A restore into ${path} has not finished. Run tabring-member restore again.`);
    }
    try {
      mkdirSync(path, { recursive: true, mode: 0o700 });
      if (!names.includes(PROFILE)) writeFileSync(this.#isNewFile, IS_NEW_TEXT);

      // Stored: up to 0.9.0, a new folder has that text under the name of the operator's file.
      const text = names.includes(MAY_FOUND) && readFileSync(this.mayFoundFile, 'utf8');
      if (text === IS_NEW_TEXT) renameSync(this.mayFoundFile, this.#isNewFile);
    } catch (cause) {
      throw new Error(`Cannot create the data folder ${path}: ${messageOf(cause)}`, { cause });
    }
  }

  get mayFound(): Settings['mayFound'] {
    return existsSync(this.mayFoundFile) ? 'always' : existsSync(this.#isNewFile);
  }

  /** The folder belongs to a network from now on. */
  onJoined(): void {
    rmSync(this.mayFoundFile, { force: true });
    rmSync(this.#isNewFile, { force: true });
  }
}
