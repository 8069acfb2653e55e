import { Tabring } from 'tabring';
import { actions, collection, outbox, type Attachment } from 'tabring/collections';
import { openFiles } from 'tabring/files';
import { report, SIGNALING } from './bank.ts';

/* A group's album with a vault and an offline collection. `window.album` is for the monkey. */

type Entry = { readonly id: string; readonly photo: Attachment | null };

const PHOTO_BYTES = 1_500_000;
/** Only a piece of a photo is this large. */
const PIECE_BYTES_MIN = 100_000;

/** Describes each open IndexedDB transaction of this tab. */
const open = new Map<IDBTransaction, string>();
let reportCount = 0;
const reportOpen = (...beginning: string[]): void =>
  report('transactions', `#${++reportCount} ${JSON.stringify([...open.values(), ...beginning])}`);

// oxlint-disable-next-line typescript/unbound-method -- They are applied to their objects.
const [transaction, commit] = [IDBDatabase.prototype.transaction, IDBTransaction.prototype.commit];

IDBDatabase.prototype.transaction = function (...args) {
  // The report comes first. Chromium never aborts a transaction whose tab is stopped before its first request, so this
  // must not lengthen that moment.
  const [names, mode = 'readonly'] = args;
  const description = `${mode} ${typeof names === 'string' ? names : [...names].join('+')}`;
  reportOpen(description);

  const begun = transaction.apply(this, args);
  open.set(begun, description);

  for (const end of ['complete', 'abort']) {
    begun.addEventListener(end, () => {
      open.delete(begun);
      reportOpen();
    });
  }
  return begun;
};

IDBTransaction.prototype.commit = function () {
  commit.call(this);
  open.set(this, `${open.get(this)} (committing)`);
  reportOpen();
};

const ring = await Tabring.join({
  network: 'album',
  secret: 'the secret of this album',
  signaling: SIGNALING,
  vault: true,
});
ring.on('trace', ({ entry }) => report('trace', `${entry.topic}: ${entry.text}`));
ring.on('problem', ({ error }) => report('problem', error));

const entries = collection<Entry>(ring, 'entries', { offline: true, files: ['photo'] });
const edits = actions(ring, 'edits', {
  /** An edit that commits twice leaves two rows. */
  async add(tx, { id, photo }: Entry) {
    const isRepeated = await entries.in(tx).get(id);
    await entries.in(tx).insert({ id: isRepeated ? `${id} again` : id, photo });
  },
});

/** A photo repeats its name, so that a reader can check it. */
const contentOf = (name: string): string => name.padEnd(50, '.').repeat(PHOTO_BYTES / 50);

const album = {
  /** Resolves when the edit is saved in this browser. */
  async add(name: string, hasPhoto: boolean): Promise<void> {
    const photo = hasPhoto ? await (await openFiles(ring)).add(new Blob([contentOf(name)])) : null;
    await edits.add({ id: name, photo: photo && { id: photo.id, size: photo.size } }).saved;
    report('confirmed', name);
  },

  /** Adds photos and notes in turn, without waiting for the network. */
  async addSeveral(prefix: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await album.add(`${prefix} ${i}`, i % 2 === 0);
  },

  /** Resolves when this tab has sent so many more pieces of photos to the vault. */
  untilSent: (count: number): Promise<void> =>
    new Promise(resolve => {
      let sentCount = 0;
      // oxlint-disable-next-line typescript/unbound-method -- It is applied to its object.
      const { send } = WebSocket.prototype;
      WebSocket.prototype.send = function (data) {
        send.call(this, data);
        if ((data as Uint8Array).byteLength > PIECE_BYTES_MIN && ++sentCount === count) resolve();
      };
    }),

  /** From now on, no piece of a photo gets through. Resolves at the first one. */
  stallLine: (): Promise<void> =>
    new Promise(resolve => {
      // oxlint-disable-next-line typescript/unbound-method -- It is applied to its object.
      const { send } = WebSocket.prototype;
      WebSocket.prototype.send = function (data) {
        if ((data as Uint8Array).byteLength > PIECE_BYTES_MIN) resolve();
        else send.call(this, data);
      };
    }),

  /** For the report of a failure. */
  state(): string {
    const { status, vault } = ring.snapshot();
    return JSON.stringify({ status, vault, outbox: outbox(ring).state, open: [...open.values()] });
  },

  openTransactionCount: (): number => open.size,

  async flush(): Promise<void> {
    await outbox(ring).flush();
    const [rejected] = outbox(ring).state.rejected;
    if (rejected) throw new Error(`an edit is rejected: ${JSON.stringify(rejected)}`);
  },

  /** The names of all entries. Rejects unless each photo is whole. */
  async read(): Promise<string[]> {
    const rows = await ring.transaction(tx => entries.in(tx).where({}).all());
    for (const { id, photo } of rows) {
      const text = photo && (await (await entries.file(id, 'photo')).text());
      if (text !== null && text !== contentOf(id)) throw new Error(`the photo ${id} is damaged`);
    }
    return rows.map(({ id }) => id);
  },
};

Object.assign(window, { album });
