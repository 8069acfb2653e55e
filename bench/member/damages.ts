import { cpSync, lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Random } from '../../src/simulation/world/random.ts';
import { table, tell } from '../table.ts';
import { BenchPeer } from './peer.ts';

const KEY_COUNT = 300;
const START_MS = 90_000;

/** Every thirtieth value is large enough for a file of its own. */
const VALUE = `i => Uint8Array.from({ length: i % 30 === 15 ? 70_000 : 1_500 }, (_, at) => Math.imul(at + i, at * 7919 + 1) >>> 11)`;

/** Overwrites one key until LevelDB's buffer of 4 MiB is full, so that it writes a table and begins a new log. */
const BALLAST = `for (let i = 0; i < 120; i++) await ring.put('ballast', crypto.getRandomValues(new Uint8Array(15_000)));`;

/** The command has noted all writes but the last. Without the pause, a cut-off log could not be told from an older one. */
const fillerOf = (from: number, to: number): string => `export default async ring => {
  for (let i = ${from}; i < ${to}; i++) {
    if (i === ${KEY_COUNT / 2}) ${BALLAST}
    if (i === ${KEY_COUNT - 1}) await new Promise(resolve => setTimeout(resolve, 6_000));
    await ring.put('key ' + i, (${VALUE})(i));
  }
  console.log('filled');
};`;

const READER = `export default async ring => {
  const wrong = [];
  for (let i = 0; i < ${KEY_COUNT}; i++) {
    const value = await ring.get('key ' + i).catch(() => new Promise(() => {}));
    if (String(value) !== String((${VALUE})(i))) wrong.push(i);
  }
  console.log('lacks', wrong);
};`;

const HARMS = ['zeroed tail', 'flipped bit', 'emptied file'] as const;
export type Harm = (typeof HARMS)[number];
export type Ending = 'stopped' | 'killed';

export type Outcome =
  | 'complete'
  | 'complete but for the torn last write'
  | 'refused, and complete after `repair`'
  | 'refused'
  | 'WRONG';

/** Two filled data folders, of a peer that was stopped and of one that was killed, and starts from damaged copies. */
export class DamagedFolders {
  readonly peer = new BenchPeer();
  readonly #data = join(this.peer.folder, 'data');

  /** The folders have a log and a table, whether or not this Chromium goes on with its log at a start. */
  async fill(): Promise<void> {
    const third = KEY_COUNT / 3;
    await this.#write(0, third, 'earlier');
    await this.#write(third, 2 * third, null);
    cpSync(this.#data, this.imageOf('stopped'), { recursive: true });
    await this.#write(2 * third, KEY_COUNT, 'killed');
    this.#copy('stopped');
    await this.#write(2 * third, KEY_COUNT, 'stopped');
  }

  /** Makes the peer's folder a fresh copy. Returns its files that are not empty. */
  #copy(ending: Ending): string[] {
    rmSync(this.#data, { recursive: true, force: true });
    cpSync(this.imageOf(ending), this.#data, { recursive: true });
    const names = readdirSync(this.#data, { recursive: true, encoding: 'utf8' }).sort();
    return names.filter(name => {
      const stats = lstatSync(join(this.#data, name));
      return stats.isFile() && stats.size > 0;
    });
  }

  /** `harm` gets the names of the files, and a function that changes one. */
  async start(
    ending: Ending,
    harm: (names: string[], change: (name: string, to: (bytes: Buffer) => Buffer) => void) => void,
  ): Promise<Outcome> {
    harm(this.#copy(ending), (name, to) => {
      const path = join(this.#data, name);
      writeFileSync(path, to(readFileSync(path)));
    });
    const outcome = await this.#read();
    if (outcome !== 'refused' || !this.peer.log.includes('tabring-member repair')) return outcome;
    if ((await this.peer.run('repair')) !== 0) return outcome;
    return (await this.#read()) === 'complete' ? 'refused, and complete after `repair`' : 'WRONG';
  }

  async #read(): Promise<Outcome> {
    const { peer } = this;
    peer.start(READER);
    const end =
      /lacks \[(.*)\]|is damaged[^]*`tabring-member \w+`|written by Chromium|waits for a member/;
    const [said, lacking] = await peer.said(end, START_MS).catch(() => []); // Its log is shown.
    await peer.stop();
    if (said?.startsWith('is damaged')) return 'refused';
    if (lacking === '') return 'complete';
    const isTorn = lacking === String(KEY_COUNT - 1) && peer.log.includes('torn last write');
    return isTorn ? 'complete but for the torn last write' : 'WRONG';
  }

  async #write(from: number, to: number, ending: Ending | 'earlier' | null): Promise<void> {
    this.peer.start(fillerOf(from, to));
    await this.peer.said(/filled/);
    await (ending === 'killed' ? this.peer.powerOff() : this.peer.stop());
    if (ending === null) return;
    rmSync(this.imageOf(ending), { recursive: true, force: true });
    const filter = (path: string): boolean => !basename(path).startsWith('Singleton');
    cpSync(this.#data, this.imageOf(ending), { recursive: true, filter });
  }

  imageOf(ending: Ending | 'earlier'): string {
    return join(this.peer.folder, ending);
  }
}

/** Damages one file for each seed. The exit code is 1 if a start serves incomplete data, or does not say why it fails. */
export async function measure(firstSeed: number, count: number): Promise<string> {
  const folders = new DamagedFolders();
  const counts = new Map<Outcome, number>();
  try {
    await folders.fill();
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      const random = new Random(seed);
      const [ending, harm] = [random.pick(['stopped', 'killed'] as const), random.pick(HARMS)];
      let file = '';
      const outcome = await folders.start(ending, (names, change) => {
        const part = random.pick([
          /^Default.IndexedDB.*\.(log|ldb)$/,
          /^Default.IndexedDB/,
          /^(?!kept)/,
        ]);
        file = random.pick(names.filter(name => part.test(name)));
        change(file, bytes => harmed(bytes, harm, random));
      });
      counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
      tell(`seed ${seed}: ${ending}, ${harm}, ${file}: ${outcome}`);
      if (outcome !== 'WRONG') continue;
      tell(folders.peer.log);
      process.exitCode = 1;
    }
  } finally {
    await folders.peer.remove();
  }
  return table(['after a damage, the data is', 'seeds'], [...counts]);
}

function harmed(bytes: Buffer, harm: Harm, random: Random): Buffer {
  if (harm === 'emptied file') return Buffer.alloc(0);
  // Short tails are as likely as long ones.
  if (harm === 'zeroed tail') {
    return bytes.fill(0, bytes.length - Math.ceil(bytes.length ** random.next()));
  }
  const at = Math.floor(bytes.length * random.next());
  return bytes.fill(bytes.readUInt8(at) ^ (1 << Math.floor(8 * random.next())), at, at + 1);
}
