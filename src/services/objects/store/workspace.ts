import { randomName, UNCLAIMED, type Known } from '../../../kit/claims/index.ts';
import { asService } from '../../../kit/transactions.ts';
import type { Commit, Transaction, TransactionOptions, Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import type { ClassInfo } from '../classes.ts';
import { ObjectsError } from '../errors.ts';
import { byName, keyOf } from '../refs.ts';
import { KEYS, PLACES, type Head } from '../rows.ts';
import { checkWritable, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import type { Packed } from '../values.ts';
import { findHead, findState } from './directory.ts';
import { SEGMENT_POSTS_MAX, writeObject, type Draft } from './write-object.ts';

/** What a method or an operation adds to an object's draft. */
export interface Change extends Partial<Pick<Draft, 'state' | 'events' | 'posts'>> {
  readonly head?: Partial<Head>;
}

/** An object as it was read, with the state and the events that this transaction has written since. */
interface Base extends Pick<Draft, 'ref' | 'state' | 'events'> {
  readonly head: Head | null;
}

/**
 * The objects of one run of a transaction. Changes are drafts until `flush`, so those of a method
 * that throws can be taken back. Each object's head is read or assumed: the transaction commits
 * only if no other commit has changed the object.
 */
export class Workspace {
  readonly tab: Tab;
  readonly tx: Transaction;
  readonly #opening = new Map<string, Promise<void>>();
  readonly #bases = new Map<string, Base>();
  #drafts = new Map<string, Draft>();

  constructor(tab: Tab, tx: Transaction) {
    this.tab = tab;
    this.tx = tx;
  }

  /** Uses a cached head without reading it. The commit fails if it is stale. */
  assume(ref: Ref, { head, version }: Known<Head>): void {
    if (!version) return;
    this.tx.partition(PLACES.object(ref)).assume(KEYS.head(head.birth), version);
    this.#bases.set(keyOf(ref), { ref: byName(ref), head, state: null, events: [] });
    this.#opening.set(keyOf(ref), Promise.resolve());
  }

  /** Reads the object's head, once. `isOwn`: this transaction is a turn of that object. */
  async open(ref: Ref, isOwn = false): Promise<Head | null> {
    const opening = this.#opening.get(keyOf(ref)) ?? this.#read(ref, isOwn);
    this.#opening.set(keyOf(ref), opening);
    await opening;
    return this.head(ref);
  }

  async #read(ref: Ref, isOwn: boolean): Promise<void> {
    if (!isOwn) await this.tab.rivalry.beforeRead(ref);
    const head = await findHead(this.tab, ref, this.tx.partition(PLACES.object(ref)));
    // After the read: a tab that was cut off can reach other clocks only now.
    await this.tab.time.ready();
    if (!isOwn) this.tab.rivalry.afterRead(ref, head);
    this.#bases.set(keyOf(ref), { ref: byName(ref), head, state: null, events: [] });
  }

  /** The head of an open object, with the changes so far. */
  head(ref: Ref): Head | null {
    return (this.#drafts.get(keyOf(ref)) ?? this.#bases.get(keyOf(ref)))?.head ?? null;
  }

  /** The state of an open object, with the changes so far; null unless it is live. */
  async state(ref: Ref): Promise<{ readonly version: number; readonly value: Value } | null> {
    const head = this.head(ref);
    if (head?.status !== 'live') return null;
    const own = this.#drafts.get(keyOf(ref))?.state ?? this.#bases.get(keyOf(ref))?.state;
    if (own) return { version: head.version, value: own.value };
    return findState(this.tab, ref, head, this.tx.partition(PLACES.object(ref)));
  }

  /** Changes an open object that has a head. */
  change(ref: Ref, { head: fields, state, events = [], posts = [] }: Change): Head {
    const draft = this.#drafts.get(keyOf(ref));
    const head = { ...this.head(ref), ...fields } as Head;
    this.#drafts.set(keyOf(ref), {
      ref: byName(ref),
      head,
      state: state ?? draft?.state ?? null,
      events: [...(draft?.events ?? []), ...events],
      posts: [...(draft?.posts ?? []), ...posts],
    });
    return head;
  }

  /** Gives an open object a new birth if it has no head, or a tombstone. */
  conceive(ref: Ref): Head {
    const head = this.head(ref);
    return head && head.status !== 'deleted'
      ? head
      : this.change(ref, { head: newHead(this.tab, head) });
  }

  /** Makes an open object live, with this state, or its own in this version of the class. */
  async enliven(ref: Ref, info: ClassInfo, given: Packed | null = null): Promise<Head> {
    const head = this.conceive(ref);
    checkVersion(ref, head, info);
    const isCurrent = head.status === 'live' && head.version >= info.version;
    const state = given ?? (isCurrent ? null : packed(info.stateFrom(await this.state(ref))));
    const traits = head.version <= info.version && {
      version: info.version,
      oldestVersion: Math.max(head.oldestVersion, info.oldestVersion),
      leaseMs: info.leaseMs,
      isStanding: info.isStanding,
    };
    const touchedMs = head.status === 'live' ? head.touchedMs : this.tab.time.now();
    return this.change(ref, { head: { ...traits, status: 'live', touchedMs }, state });
  }

  /** Returns a function that takes back all later changes. */
  savepoint(): () => void {
    const drafts = new Map(this.#drafts);
    return () => void (this.#drafts = drafts);
  }

  /** An estimate of the keys and bytes that the transaction will have after `flush`. */
  get cost(): { readonly keys: number; readonly bytes: number } {
    let keys = 2 * this.#opening.size;
    let bytes = 0;
    for (const [key, { head, state, events, posts }] of this.#drafts) {
      const targets = new Set(posts.map(({ target }) => keyOf(target)));
      keys += 2 * (targets.size + Math.floor(posts.length / SEGMENT_POSTS_MAX));
      keys += head.status === this.#bases.get(key)?.head?.status ? 1 : 5;
      bytes += posts.reduce((sum, one) => sum + one.bytes, (state?.bytes ?? 0) + sizeOf(events));
    }
    return { keys, bytes };
  }

  /** Writes the drafts to the transaction. It may be called again after further changes. */
  flush(): void {
    if (this.#drafts.size > 0) checkWritable(this.tab);
    for (const [key, draft] of this.#drafts) {
      const base = this.#bases.get(key);
      const events = draft.events.length > 0 ? [...(base?.events ?? []), ...draft.events] : [];
      const head = writeObject(this.tab, this.tx, { ...draft, events }, base?.head ?? null);
      const state = draft.state ?? base?.state ?? null;
      this.#bases.set(key, {
        ref: draft.ref,
        head,
        state,
        events: events.length > 0 ? events : (base?.events ?? []),
      });
    }
    this.#drafts = new Map();
  }

  /** Keeps what was committed, so that the next turn or read need not fetch it. */
  remember(commit: Commit<unknown>): void {
    for (const { ref, head, state } of this.#bases.values()) {
      if (!head) continue;
      const version = commit.versionOf(PLACES.object(ref), KEYS.head(head.birth));
      this.tab.copies.setHead(ref, { head, version });
      if (!state || head.status !== 'live') continue;
      const row = { revision: head.stateAt, version: head.version, value: state.value };
      this.tab.copies.setState(head.birth, row, state.bytes);
    }
  }
}

/** Runs `work` in a transaction of its own. Resolves to its result and the committed workspace. */
export async function transact<T>(
  tab: Tab,
  work: (workspace: Workspace) => Promise<T>,
  options: TransactionOptions,
): Promise<{ readonly result: T; readonly workspace: Workspace }> {
  const commit = await asService(tab.ring).commit(async tx => {
    const workspace = new Workspace(tab, tx);
    const result = await work(workspace);
    workspace.flush();
    return { result, workspace };
  }, options);
  commit.result.workspace.remember(commit);
  return commit.result;
}

/** Throws `outdated` if the object needs a newer version of the class. */
export function checkVersion(ref: Ref, head: Head | null, info: ClassInfo): void {
  if (!head || head.status === 'deleted' || head.oldestVersion <= info.version) return;
  const text = `${keyOf(ref)} needs version ${head.oldestVersion}; this tab has version ${info.version}`;
  throw new ObjectsError('outdated', text);
}

function packed(value: Value): Packed {
  return { value, bytes: sizeOf(value) };
}

/** The fields that deletion and a new birth reset. */
export const BLANK = {
  absorbed: [],
  version: 0,
  oldestVersion: 0,
  placement: null,
  isPinned: false,
  isFrozen: false,
  isHeld: false,
  isStanding: false,
  alarmMs: null,
  leaseMs: null,
  timer: null,
  ports: {},
  parts: {},
  composites: [],
  conflicts: [],
} as const satisfies Partial<Head>;

/** A new birth continues the counters of a tombstone, so that its callers' rows stay valid. */
function newHead({ ring, environment, time }: Tab, tombstone: Head | null): Head {
  const birth = `${randomName(environment)}@${ring.lineage.id}`;
  const nowMs = time.now();
  const counters = tombstone ?? {
    ...UNCLAIMED,
    origin: birth,
    lineage: ring.lineage.id,
    run: '',
    hostVersion: 0,
    revision: 0,
    turn: 0,
    floor: 0,
    replies: { callers: 0, ids: 0, bytes: 0, sweptMs: nowMs },
    crashes: 0,
    attempt: null,
  };
  return { ...counters, ...BLANK, birth, status: 'new', stateAt: 0, touchedMs: nowMs };
}
