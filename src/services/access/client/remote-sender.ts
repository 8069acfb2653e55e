import type { Value } from '../../../index.ts';
import { isRecord } from '../../../kit/checks.ts';
import { ENVELOPE_DEPTH_MAX, isValue } from '../../../kit/codec.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import {
  changedFields,
  CollectionError,
  idOf,
  outdatedPage,
  Receipts,
  type Batch,
  type Failure,
  type Fields,
  type Outgoing,
  type SavedAction,
  type StorePage,
} from '../../collections/remote/client-side.ts';
import { pack } from '../protocol/arguments.ts';
import {
  IGNORED_COUNT_MAX,
  SEEN_COUNT_MAX,
  type Decision,
  type WireAction,
} from '../protocol/frames.ts';
import type { Connection } from './connection.ts';

/** Longer than the gateway's transaction. A link that is silent ends sooner by itself. */
const SEND_MS = 120_000;
/** The limit of frames, less room for the envelope. */
const BATCH_BYTES_MAX = 2 * 2 ** 20 - 2 ** 14;
/** Further actions wait for the next batch, so that one batch does not use up the budget of bytes. */
const USUAL_BYTES_MAX = 2 ** 20;
/** The levels of a frame around an action, with room to spare. */
const FRAME_LEVEL_COUNT = 6;
const ACTION_DEPTH_MAX = ENVELOPE_DEPTH_MAX - FRAME_LEVEL_COUNT;

const NO_RUN = { outline: 0, created: [] };

const DENIED: Failure = {
  name: 'AccessError',
  code: 'denied',
  message: 'a visitor, or a device that was removed, cannot write',
};

/** Sends the batches of the outbox, and reads its receipts. */
export class RemoteSender {
  /** The results that callers wait for, by the ids of their actions. */
  readonly results = new Map<string, Value | undefined>();
  readonly #connection: Connection;
  /** The receipts that came with the answer of a round's batch. */
  readonly #answered = new WeakMap<AbortSignal, Decision['receipts']>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async send(
    {
      browser,
      lineage,
      doubted,
      settled = 0,
      seenUpTo,
      actions: all,
      failure: given,
    }: Batch<Outgoing>,
    signal: AbortSignal,
    beforeSending: (actions: readonly SavedAction[]) => Promise<void>,
  ): Promise<number> {
    await this.#connection.reach();
    const [first] = all as readonly [SavedAction];
    const { expected: _, ...unchecked } = first;
    const sendable = given ? [] : toWire(all, action => !this.results.has(idOf(action)));
    const failure = given ?? (sendable.length === 0 ? unsendable(wireOf(first)) : null);
    const actions = failure
      ? [wireOf({ ...unchecked, args: null, input: null, ignored: [], seen: [], run: NO_RUN })]
      : sendable;
    await beforeSending(all.slice(0, actions.length));
    const call = {
      browser,
      doubted,
      settled,
      ...(seenUpTo !== undefined && { seenUpTo }),
      actions,
      failure,
      lineage: ringLineage(lineage),
      person: this.#connection.user.id,
    };
    const { items, value } = await this.#connection
      .callOnce({ type: 'send', ...call }, { signal, timeoutMs: SEND_MS })
      .catch((error: unknown) => {
        const isOutdated = error instanceof CollectionError && error.code === 'outdated';
        throw isOutdated ? outdatedPage(error.message, 'the edit waits in the outbox') : error;
      });
    const { isDenied, receipts } = value as Decision;
    // No gateway can commit a denied action, so its verdict needs no place in the ring.
    const denial = [
      'denied',
      new Receipts({ entries: [], next: null }).after('', [first], given ?? DENIED),
    ] as const;
    this.#answered.set(signal, isDenied ? [...receipts, denial] : receipts);
    for (const [at, result] of items.entries()) {
      const id = idOf(all[at] as SavedAction);
      if (this.results.has(id)) this.results.set(id, result);
    }
    return items.length;
  }

  async receipts(browser: string | null, signal: AbortSignal): Promise<StorePage> {
    await this.#connection.reach();
    const known = browser === null ? [] : this.#answered.get(signal);
    const entries =
      known ??
      (await this.#connection.callOnce({ type: 'receipts', browser: browser ?? '' }, { signal }))
        .items;
    return { entries: entries as StorePage['entries'], next: null };
  }
}

/** The outbox names a lineage together with its address, so that it does not follow a move unasked. */
export function clientLineage(address: string, lineage: string): string {
  return `${address} ${lineage}`;
}

export function ringLineage(lineage: string): string {
  return lineage.slice(lineage.indexOf(' ') + 1);
}

/** The first actions that fit a frame. A write whose caller awaits the commit cannot wait for a new page. */
function toWire(
  actions: readonly Outgoing[],
  canWait: (action: Outgoing) => boolean,
): WireAction[] {
  const batch: WireAction[] = [];
  let byteCount = 0;
  for (const action of actions) {
    const wire = { ...wireOf(action), canWait: canWait(action) };
    if (!isValue(wire, ACTION_DEPTH_MAX) || rowCountOf(wire) > SEEN_COUNT_MAX) break;
    byteCount += sizeOf(wire);
    if (byteCount > (batch.length === 0 ? BATCH_BYTES_MAX : USUAL_BYTES_MAX)) break;
    batch.push(wire);
  }
  return batch;
}

function rowCountOf({ seen, run }: WireAction): number {
  return seen.length + (run?.created.length ?? 0);
}

function unsendable(action: WireAction): Failure {
  let message = `the action has ${sizeOf(action)} bytes; the limit is ${BATCH_BYTES_MAX}`;
  if (!isValue(action, ACTION_DEPTH_MAX)) {
    message = `the action has more than ${ACTION_DEPTH_MAX - 1} levels, a malformed text, or a property named __proto__`;
  } else if (rowCountOf(action) > SEEN_COUNT_MAX) {
    message = `the action writes more than ${SEEN_COUNT_MAX} rows`;
  }

  return { name: 'AccessError', code: 'invalid-argument', message };
}

function wireOf(action: Outgoing): WireAction {
  const {
    writer,
    number,
    position,
    atMs,
    kind,
    group,
    name,
    version,
    creation,
    seen = [],
    ignored,
    declared,
  } = action;
  return {
    ...{ writer, number, position, atMs, group, name, version },
    ...(creation !== undefined && { creation }),
    ...(ignored && fitsFrame(ignored) && { ignored: [...ignored] }),
    ...(declared && fitsFrame(declared) && { declared }),
    ...(isRecord(action.input) && { stored: pack(differing(action.args as Fields, action.input)) }),
    kind: kind === 'row' ? 'row' : 'named',
    args: pack('input' in action ? action.input : action.args),
    seen: seen.map(({ by: _by, ...row }) => row),
    ...(action.expected && { expected: withoutRow(action.expected) }),
    ...(action.run && { run: action.run }),
  };
}

/** Only this browser upgrades the row that the author saw. */
function withoutRow(expected: Required<Outgoing>['expected']): Required<WireAction>['expected'] {
  const { row: _, ...hashes } = expected;
  return hashes;
}

function fitsFrame(names: readonly string[]): boolean {
  return names.length <= IGNORED_COUNT_MAX && names.every(name => name.length <= 200);
}

function differing(row: Fields, input: Fields): Fields {
  return Object.fromEntries(changedFields(row, input).map(field => [field, row[field]]));
}
