import * as v from 'valibot';
import {
  applyAwarenessUpdate,
  encodeAwarenessUpdate,
  removeAwarenessStates,
  type Awareness,
} from 'y-protocols/awareness';
import { utf8Length } from '../../kit/bytes.ts';
import { guarded, Listeners } from '../../kit/listeners.ts';
import { Presence } from '../../services/collections/index.ts';
import type { DocumentStore, Space } from './space.ts';

/** The awareness state of one provider: the name of its document, its Yjs client, and the encoded state. */
type Entry = readonly [document: string, client: number, update: Uint8Array];

type Changes = Record<string, number[]>;

const ENTRIES = v.array(v.tuple([v.string(), v.number(), v.instance(Uint8Array)]));

/** A client's state in a presence has at most 1 KiB. The rest of that is for the encoding. */
const CLIENT_BYTES_MAX = 960;
const ENTRY_BYTES = 24;

/** A tab has one state in each presence, so its providers share that state. */
interface Room {
  /** The state that has changed last is the last one. */
  readonly own: Map<Awareness, Entry>;
  /** Called when `own` has changed. */
  readonly listeners: Listeners;
}

const rooms = new WeakMap<DocumentStore, Map<string, Room>>();

/** Exchanges the states of an `Awareness` through the presence of this name. Returns a function that ends this. */
export function shareAwareness(
  { store, environment }: Space,
  names: { readonly presence: string; readonly document: string },
  awareness: Awareness,
): () => Promise<void> {
  const named = rooms.get(store) ?? new Map<string, Room>();
  const room = named.get(names.presence) ?? {
    own: new Map(),
    listeners: new Listeners(environment),
  };
  const presence = new Presence<Entry[]>(store, names.presence, [], {
    onError: environment.reportError,
  });
  rooms.set(store, named.set(names.presence, room));
  let shown = new Map<number, Entry>();

  const show = (): void => {
    const others = presence.others.flatMap(({ state }) => (v.is(ENTRIES, state) ? state : []));
    const entries = [...others, ...room.own.values()].filter(
      ([document, client]) => document === names.document && client !== awareness.clientID,
    );
    const former = shown;
    shown = new Map(entries.map(entry => [entry[1], entry]));
    const gone = [...former.keys()].filter(client => !shown.has(client));
    removeAwarenessStates(awareness, gone, presence);
    for (const client of gone) awareness.meta.delete(client);
    for (const [client, entry] of shown) if (former.get(client) !== entry) apply(entry);
  };
  const apply = guarded(environment, ([, client, update]: Entry) => {
    // A new provider of the same `Y.Doc` counts from 0 again. A presence has the latest state, whatever its clock.
    const meta = awareness.meta.get(client);
    if (meta) meta.clock = -1;
    applyAwarenessUpdate(awareness, update, presence);
  });
  const publish = guarded(environment, (isPresent: boolean) => {
    const client = awareness.clientID;
    const entry: Entry = [names.document, client, encodeAwarenessUpdate(awareness, [client])];
    if (isPresent) room.own.set(awareness, entry);
    else room.own.delete(awareness);
    room.listeners.emit();
    const entries = [...room.own.values()];
    presence.set('commit' in store ? entries : latestThatFit(entries));
  });
  const isOwn = (changes: Changes): boolean =>
    Object.values(changes).flat().includes(awareness.clientID);
  // An `update` follows, and puts the state last. The periodic renewal of a state is no `change`.
  const onChange = (changes: Changes): void => {
    if (isOwn(changes)) room.own.delete(awareness);
  };
  const onUpdate = (changes: Changes): void => {
    if (isOwn(changes)) publish(awareness.getLocalState() !== null);
  };

  presence.listen(show);
  const stopListening = room.listeners.add(show);
  awareness.on('change', onChange);
  awareness.on('update', onUpdate);
  // This publishes the state with a clock above 0. Receivers ignore a first state with the clock 0.
  awareness.setLocalState(awareness.getLocalState());
  return () => {
    awareness.off('change', onChange);
    awareness.off('update', onUpdate);
    stopListening();
    publish(false);
    removeAwarenessStates(awareness, [...shown.keys()], presence);
    for (const client of shown.keys()) awareness.meta.delete(client);
    return presence.close();
  };
}

/** The last entry always stays, so that a state which is too large by itself is reported. */
function latestThatFit(entries: readonly Entry[]): Entry[] {
  let bytes = 0;
  return entries.toReversed().filter(([document, , update], at) => {
    bytes += ENTRY_BYTES + utf8Length(document) + update.length;
    return at === 0 || bytes <= CLIENT_BYTES_MAX;
  });
}
