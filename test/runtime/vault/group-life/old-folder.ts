// The operator puts an old folder back, and people write to it before anybody returns who knows better.
import type { SimulatedShelf } from '../../../../src/simulation/world/simulated-shelf.ts';
import type { SimulatedLog } from '../../../../src/simulation/world/simulated-vault.ts';
import type { Book } from './book.ts';
import { codeOf, DAY_MS, type Group, type Tab } from './group.ts';
import type { Edit, Ledger } from './ledger.ts';

/** The two sides of the fork are the periods from the copy to its return, and from there to the last merge. */
export class OldFolder {
  readonly #group: Group;
  readonly #folder: SimulatedLog;
  readonly #secret: string;
  readonly #version: number;
  readonly #copiedMs: number;
  readonly #repairs = new WeakSet<Book>();
  /** Its browser has all that the lost folder had. */
  #witness: Tab | undefined;
  #lostGeneration: unknown;
  #putBackMs = Infinity;
  #mergedMs = Infinity;
  /** One side has a superseded key, or an upgrade has written all rows. */
  #isAllTouched = false;

  /** An upgrade writes rows without an edit, so one that has begun is finished first. */
  static async copy(group: Group): Promise<OldFolder> {
    if (group.version > 0) {
      await group.addTab('upgrader', { isStranger: true }).visit(({ entries }) => entries.ready());
    }
    return new OldFolder(group);
  }

  constructor(group: Group) {
    this.#group = group;
    this.#folder = group.log.copy();
    this.#secret = group.secret;
    this.#version = group.version;
    this.#copiedMs = group.sim.nowMs;
  }

  /** The tab that has yet to merge. If the folder lacks a change of the link, nobody else may be able to open it. */
  get awaited(): Tab | undefined {
    return this.isOpen && this.#group.secret !== this.#secret ? this.#witness : undefined;
  }

  /** Whether a browser may still find the vault outdated. */
  get isOpen(): boolean {
    return this.#putBackMs < Infinity && this.#mergedMs === Infinity;
  }

  /** A day passes on each side, so that each compacts its log after its deletions. */
  async putBack(witness: Tab): Promise<void> {
    const { sim } = this.#group;
    await sim.sleep(DAY_MS);
    await (this.#witness = witness).visit(async () => {});
    this.#lostGeneration = this.#generation;
    this.#group.restartServer(this.#folder);
    this.#putBackMs = sim.nowMs;
  }

  /** Does what `<ring-status>` asks for, and notes when the witness has merged. */
  look({ browser, page }: Tab): void {
    const group = this.#group;
    if (!page || !this.isOpen) return;
    this.#isAllTouched ||= group.secret !== this.#secret || group.version !== this.#version;
    const status = page.ring.snapshot().vault?.status;
    const isWorking =
      (status === 'running' || status === 'full') && page.box.state.status === 'online';
    if (
      isWorking &&
      browser === this.#witness?.browser &&
      this.#generation !== this.#lostGeneration
    ) {
      this.#mergedMs = group.sim.nowMs;
    }
    if (status !== 'unusable' || this.#repairs.has(page)) return;
    this.#repairs.add(page);
    group.say(browser, 'repairs the vault');
    page.ring
      .continueWithout({ forGood: true })
      .catch((error: unknown) => group.say('the repair fails:', codeOf(error)));
  }

  /** Whether the edit may have been committed to the folder that was lost. */
  isOnLostSide({ atMs, doneMs = Infinity }: Edit): boolean {
    return atMs < this.#putBackMs && doneMs > this.#copiedMs;
  }

  /** Whether a merge may list the subject of these edits, because both sides have touched it. */
  isContested(edits: readonly Edit[]): boolean {
    const isOnNewSide = ({ atMs, doneMs = Infinity }: Edit): boolean =>
      atMs < this.#mergedMs && doneMs > this.#putBackMs;
    const sides = new Set([edits.some(edit => this.isOnLostSide(edit)), edits.some(isOnNewSide)]);
    return this.#isAllTouched ? sides.has(true) : !sides.has(false);
  }

  /** Names the generation of the log that the witness has last read. */
  get #generation(): unknown {
    const tabs = this.#group.tabs.filter(({ browser }) => browser === this.#witness?.browser);
    const shelf = tabs.map(({ host }) => host?.serviceData.get('vault')).find(Boolean);
    return (shelf as SimulatedShelf).mark?.peer;
  }
}

/** The edits of the row that a conflict names. */
export function editsOf({ edits }: Ledger, collection: string | undefined, key: unknown): Edit[] {
  if (collection === 'info') return edits.filter(({ kind }) => kind === 'payIn');
  if (collection === 'notes') {
    return edits.filter(({ kind }) => ['type', 'erase', 'deleteNote'].includes(kind));
  }
  return edits.filter(({ id }) => id === key);
}
