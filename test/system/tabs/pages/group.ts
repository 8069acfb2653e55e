import * as Y from 'yjs';
import { openDocuments, TabringProvider } from '../../../../src/apps/yjs/index.ts';
import { Tabring, TabringError, type JoinOptions } from '../../../../src/index.ts';
import { collection, outbox, type Attachment } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';

/* The page of a group by link: expenses with photos, a shared note, and scans that do not compress. */

type Expense = { id: string; cents: number; photo?: Attachment };

const noiseOf = (length: number) => Uint8Array.from({ length }, () => Math.random() * 256);
const photoOf = (length: number) => Uint8Array.from({ length }, (_, at) => at % 251);

async function open(options: Pick<JoinOptions, 'secret' | 'signaling' | 'mayFound'>) {
  const ring = await Tabring.join({ network: 'trip', vault: true, ...options });
  const expenses = collection<Expense>(ring, 'expenses', { files: ['photo'], offline: true });
  outbox(ring).listen(() => {}); // The page shows its rejected edits.
  const scans = collection<{ id: number; bytes: Uint8Array }>(ring, 'scans');
  const provider = new TabringProvider(openDocuments(ring, 'notes'), 'plan', new Y.Doc());

  /** The size of a row's photo, or that it differs from what `addPhoto` has stored. */
  async function readPhoto(id: string): Promise<number | 'differs'> {
    const bytes = new Uint8Array(await (await expenses.file(id, 'photo')).arrayBuffer());
    return photoOf(bytes.length).every((byte, at) => byte === bytes[at]) ? bytes.length : 'differs';
  }

  return {
    ring,
    expenses,
    async addPhoto(id: string, size: number): Promise<void> {
      const file = await (await openFiles(ring)).add(new Blob([photoOf(size)]));
      await expenses.update(id, { photo: { id: file.id, size } });
    },
    async write(text: string): Promise<void> {
      await provider.ready();
      provider.doc.getText().insert(provider.doc.getText().length, text);
      await provider.destroy();
    },
    async addScan(id: number, size: number): Promise<void> {
      await scans.insert({ id, bytes: noiseOf(size) });
    },
    /** Sends the pending edits, and returns the rejected ones. */
    async send(): Promise<string[]> {
      await outbox(ring).flush({ timeoutMs: 60_000 });
      return outbox(ring).state.rejected.map(({ name, error }) => `${name}: ${error.code}`);
    },
    async read() {
      await provider.ready();
      const rows = await expenses.where({}).all();
      const photos = rows.filter(row => row.photo).map(async ({ id }) => [id, await readPhoto(id)]);
      return {
        cents: Object.fromEntries(rows.map(({ id, cents }) => [id, cents])),
        photos: Object.fromEntries(await Promise.all(photos)) as Record<string, unknown>,
        note: provider.doc.getText().toJSON(),
        scanCount: (await scans.where({}).all()).length,
      };
    },
  };
}

export type Group = Awaited<ReturnType<typeof open>>;

/** Sets the page's `group`. Resolves to null, or to the code with which `join` has failed. */
async function openGroup(options: Parameters<typeof open>[0]): Promise<string | null> {
  try {
    Object.assign(window, { group: await open(options) });
    return null;
  } catch (error) {
    if (error instanceof TabringError) return error.code;
    throw error;
  }
}

export type OpenGroup = typeof openGroup;

Object.assign(window, { openGroup });
