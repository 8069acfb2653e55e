import * as v from 'valibot';
import {
  applyAwarenessUpdate,
  encodeAwarenessUpdate,
  removeAwarenessStates,
  type Awareness,
} from 'y-protocols/awareness';
import { guarded, Listeners } from '../../kit/listeners.ts';
import { Presence } from '../../services/collections/index.ts';
import type { DocumentStore, Space } from './space.ts';

/** The awareness state of one provider: the name of its document, its Yjs client, and the encoded state. */
type Entry = readonly [document: string, client: number, update: Uint8Array];

const ENTRIES = v.array(v.tuple([v.string(), v.number(), v.instance(Uint8Array)]));

/** A tab has one state in each presence, so its providers share that state. */
interface Room {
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
    presence.set([...room.own.values()]);
  });
  const onUpdate = (changes: Record<string, number[]>): void => {
    const isOwn = Object.values(changes).flat().includes(awareness.clientID);
    if (isOwn) publish(awareness.getLocalState() !== null);
  };

  presence.listen(show);
  const stopListening = room.listeners.add(show);
  awareness.on('update', onUpdate);
  // This publishes the state with a clock above 0. Receivers ignore a first state with the clock 0.
  awareness.setLocalState(awareness.getLocalState());
  return () => {
    awareness.off('update', onUpdate);
    stopListening();
    publish(false);
    removeAwarenessStates(awareness, [...shown.keys()], presence);
    for (const client of shown.keys()) awareness.meta.delete(client);
    return presence.close();
  };
}
