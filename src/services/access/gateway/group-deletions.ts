import type { Tabring } from '../../../index.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import type { Wait } from '../../../kit/waiting.ts';
import {
  bulkOptions,
  isTransient,
  readWhere,
  ringOf,
} from '../../collections/remote/gateway-side.ts';
import { Rounds } from '../rounds.ts';
import type { Authority } from './authority.ts';
import { namesOf, readAll, type Root } from './records.ts';
import { membersOf, writeMembership } from './rosters.ts';
import type { Rules } from './rules.ts';

/** The memberships that one transaction ends. */
const BATCH_COUNT = 20;
/** The gateway that got the call begins at once. The others wait this long, and so does one after a passing failure. */
const PAUSE_MS = 30_000;
/** After another failure, the application has to do something first. */
const LONG_PAUSE_MS = 3_600_000;

interface Parts {
  readonly ring: Tabring;
  readonly authority: Authority;
  readonly rules: Rules;
  readonly reporter: Reporter;
}

/**
 * Removes what deleted groups have left. The ring lists such a group until its members, and after them its rows, are gone.
 * Each step can be repeated, so any serving gateway continues the work of one that has crashed.
 */
export class GroupDeletions {
  readonly #parts: Parts;
  readonly #rounds = new Rounds(() => this.#sweep());
  /** Null unless the gateway serves. Only then are its rules the current ones. */
  #serving: { readonly root: Root; readonly signal: AbortSignal } | null = null;
  #cancelPause: (() => void) | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Works until the returned function is called. */
  start(root: Root): () => void {
    const lifetime = new AbortController();
    this.#serving = { root, signal: lifetime.signal };
    const stop = this.#parts.ring.partition(namesOf(root).deletions).observe({}, changes => {
      if (changes.some(({ value }) => value !== undefined)) this.#sweepAfter(PAUSE_MS);
    });
    return () => {
      stop();
      lifetime.abort();
      this.#cancelPause?.();
      this.#serving = null;
      this.#cancelPause = undefined;
    };
  }

  /** Resolves when a group that was just deleted has no members. Its rows follow. */
  async begin(group: string, wait: Wait): Promise<void> {
    await this.#endMemberships(group, wait);
    void this.#rounds.next();
  }

  #sweepAfter(pauseMs: number): void {
    this.#cancelPause?.();
    this.#cancelPause = this.#parts.ring.environment.after(pauseMs, () => void this.#rounds.next());
  }

  async #sweep(): Promise<void> {
    if (!this.#serving) return;
    const { ring, reporter } = this.#parts;
    const { root, signal } = this.#serving;
    const name = namesOf(root).deletions;
    const errors: unknown[] = [];
    const note = (error: unknown): void => void errors.push(error);
    for (const group of (await readAll(ring, name).catch(note))?.keys() ?? []) {
      await this.#clear(group, signal)
        .then(() => ring.partition(name).delete(group, { signal }))
        .catch(note);
    }
    if (signal.aborted || errors.length === 0) return;
    for (const error of errors.filter(one => !isTransient(one))) reporter.reportError(error);
    this.#sweepAfter(errors.every(isTransient) ? PAUSE_MS : LONG_PAUSE_MS);
  }

  /** A collection that refuses a deletion does not hold back the others. */
  async #clear(group: string, signal: AbortSignal): Promise<void> {
    await this.#endMemberships(group, { signal });
    const errors: unknown[] = [];
    for (const { context, group: field } of this.#parts.rules.childrenFirst()) {
      if (field === undefined) continue;

      // Not the collection's public call, which would wait for running actions, and have slow ones repeated.
      await ringOf(context)
        .deleteRows(readWhere({ [field]: group }, true), bulkOptions({ signal }))
        .catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }

  async #endMemberships(group: string, wait: Wait): Promise<void> {
    const { authority } = this.#parts;
    for (let isDone = false; !isDone;) {
      isDone = await authority.change(async tx => {
        const root = await authority.rootIn(tx, { isPeer: true });
        const members = [...(await membersOf(tx, root, group))];
        for (const [person, { id }] of members.slice(0, BATCH_COUNT)) {
          await writeMembership(tx, root, { group, person }, null, id);
        }
        return members.length <= BATCH_COUNT;
      }, wait);
    }
  }
}
