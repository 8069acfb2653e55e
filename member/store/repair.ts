import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { CommandError } from '../exit.ts';
import { timeText } from '../terminal.ts';
import { flip } from './checksum.ts';
import { OTHER_COPIES } from './guard.ts';
import { DATABASES, isLevelDb, levelDbsOf, LINKS, namesIn } from './layout.ts';
import {
  cutForPresentFiles,
  examine,
  fileNameOf,
  logsAmong,
  type Position,
  type Remedy,
} from './leveldb.ts';
import { readNotes, writeNotes } from './store-notes.ts';

export type RepairPorts = {
  readonly report: (line: string) => void;
  /** Resolves if the operator accepts that writes are lost. */
  readonly confirmLoss: () => Promise<void>;
};

/**
 * Mends the databases of a data folder that no browser has open. Each file is copied before it is changed. Resolves to
 * the folder of these copies; null if nothing was damaged. Rejects with `CommandError` if there is no remedy.
 */
export async function repairFolder(data: string, ports: RepairPorts): Promise<string | null> {
  const saved = join(data, `damaged-${timeText(Date.now()).replaceAll(':', '')}`);
  const notes = readNotes(data);
  if (Object.entries(notes.reached).some(([name, reached]) => isErased(data, name, reached))) {
    ports.report(ERASED);
    await ports.confirmLoss();
    putBack(data, saved);
  }
  for (const name of levelDbsOf(data, notes.reached)) {
    const folder = join(data, DATABASES, name);
    for (;;) {
      const found = examine(folder, notes.reached[name]);
      if (!('damage' in found)) break;

      const { file, text, remedy } = found.damage;
      const cause = `${join(DATABASES, name, file)} ${text}`;
      if (!remedy) {
        throw new CommandError('badFile', `${cause}. That cannot be repaired: ${OTHER_COPIES}.`);
      }
      ports.report(`${cause}. ${remedy.type === 'cut' ? CUT : 'It is corrected without loss.'}`);
      if (remedy.type === 'cut') {
        await ports.confirmLoss();
        delete notes.reached[name];
      }
      apply(remedy, join(folder, file), join(saved, name));
      await writeNotes(data, notes);
    }
  }
  return existsSync(saved) ? saved : null;
}

const ERASED = `The browser has erased the data. Its files can be put back; the writes of its last seconds may be lost.
If the peer then reports blocked keys, it has lost a large write: run \`tabring-member continue\`.`;

const CUT = `The writes from there on are DISCARDED, so the peer goes back to an earlier state. To avoid that, ${OTHER_COPIES}.`;

/** Whether the database has not come as far as it once had, and its links have. */
function isErased(data: string, name: string, reached: Position): boolean {
  const hasReached = (parent: string): boolean => {
    const folder = join(data, parent, name);
    const log = logsAmong(namesIn(folder)).at(-1) ?? 0;
    if (log !== reached.log) return log > reached.log;
    return statSync(join(folder, fileNameOf(log, 'log'))).size >= reached.bytes;
  };
  return hasReached(LINKS) && !hasReached(DATABASES);
}

/**
 * Replaces the databases with their links. The browser has appended to a linked manifest until the end, so it may name
 * files that were too new to have a link. The files that these were made from still have theirs.
 */
function putBack(data: string, saved: string): void {
  const links = join(data, LINKS);
  const databases = join(data, DATABASES);
  mkdirSync(saved, { recursive: true });

  for (const name of namesIn(links)) {
    const cut = isLevelDb(name) ? cutForPresentFiles(join(links, name)) : null;
    if (!cut) continue;

    apply({ type: 'cut', at: cut.at, later: [] }, join(links, name, cut.file), join(saved, name));
  }

  if (existsSync(databases)) renameSync(databases, join(saved, 'erased'));
  renameSync(links, databases);
}

function apply(remedy: Remedy, path: string, saved: string): void {
  const save = (file: string): void => {
    // The first copy of a file is its original.
    if (existsSync(file)) cpSync(file, join(saved, basename(file)), { force: false });
  };
  mkdirSync(saved, { recursive: true });
  save(path);
  let content: Uint8Array | string;
  if (remedy.type === 'write') {
    content = remedy.text;
  } else if (remedy.type === 'flip') {
    content = readFileSync(path);
    flip(content, remedy.bit);
  } else {
    content = readFileSync(path).subarray(0, remedy.at);
    for (const later of remedy.later.toReversed().map(name => join(dirname(path), name))) {
      save(later);
      rmSync(later);
    }
  }
  writeFileSync(`${path}.new`, content, { flush: true });
  renameSync(`${path}.new`, path);
}
