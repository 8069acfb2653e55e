import { Tabring } from '../../../../src/index.ts';
import {
  connect,
  type Client,
  type ConnectOptions,
} from '../../../../src/services/access/client/index.ts';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import {
  collection,
  outbox,
  type Attachment,
  type Collection,
} from '../../../../src/services/collections/index.ts';

type Doc = { id: string; file?: Attachment };

const SLICE_BYTES = 2 ** 20;
const links: { close(): void }[] = [];
let isOffline = false;
let client: Client;
let docs: Collection<Doc>;

/** Notes each link, so that the test can break it. */
function watchLinks(): void {
  for (const name of ['WebSocket', 'RTCPeerConnection'] as const) {
    const construct = (Class: new () => { close(): void }, args: unknown[]) => {
      const link = Reflect.construct(Class, args) as { close(): void };
      links.push(link);
      if (isOffline) link.close();
      return link;
    };
    Reflect.set(window, name, new Proxy(window[name] as never, { construct }));
  }
}

const attachments = {
  async serve(signaling: string) {
    const ring = await Tabring.join({
      network: 'archive',
      secret: 'known to the peers alone',
      signaling,
    });
    const rules = [
      allow(collection(ring, 'docs', { files: ['file'] }), { read: 'reader', insert: 'writer' }),
    ];
    const gateway = await serve(ring, { rules });
    const { address } = await gateway.create();
    return { address, secret: (await gateway.invite({ level: 'writer', uses: 2 })).secret };
  },
  async connect(target: Omit<ConnectOptions, 'network'>, secret: string) {
    watchLinks();
    client = await connect({ network: 'archive', ...target });
    docs = collection<Doc>(client, 'docs', { files: ['file'], offline: true });
    if (client.user.id === null) await client.accept(secret, { timeoutMs: 30_000 });
    await docs.where({}).page({ size: 1 });
  },
  /** Saves the chosen file and its row while no link can be made, and closes the client. */
  async attach() {
    isOffline = true;
    for (const link of links.splice(0)) link.close();
    const file = await client.files.add(document.querySelector('input')!.files![0]!);
    await docs.insert({ id: 'large', file });
    await client.close();
  },
  /** Breaks the link at a third and at two thirds of the upload, and writes small rows meanwhile. */
  async upload() {
    const [box, delaysMs] = [outbox(client), [] as number[]];
    const progress = { isDone: false };
    let breakCount = 0;
    client.files.observe(([one]) => {
      if (!one || breakCount === 2 || one.sentBytes < ((breakCount + 1) * one.size) / 3) return;
      breakCount += 1;
      for (const link of links.splice(0)) link.close();
    });
    const flushed = box.flush().finally(() => (progress.isDone = true));
    const isPending = (name: string) =>
      box.state.pending.some(({ args }) => (args as Doc).id === name);
    for (let count = 0; !progress.isDone; count++) {
      const [id, startMs] = [`small ${count}`, performance.now()];
      await docs.insert({ id });
      await new Promise<void>(resolve => {
        const stop = box.listen(() => isPending(id) || resolve(stop()));
      });
      if (isPending('large')) delaysMs.push(Math.round(performance.now() - startMs));
    }
    await flushed;
    return { breakCount, delaysMs, rejected: box.state.rejected.map(({ error }) => String(error)) };
  },
  /** The SHA-256 hash of each MiB. */
  async read() {
    const [blob, hashes] = [await docs.file('large', 'file'), [] as string[]];
    for (let at = 0; at < blob.size; at += SLICE_BYTES) {
      const hash = await crypto.subtle.digest(
        'SHA-256',
        await blob.slice(at, at + SLICE_BYTES).arrayBuffer(),
      );
      hashes.push(btoa(String.fromCharCode(...new Uint8Array(hash))));
    }
    return hashes;
  },
  /** The databases that are left after `forget` with a saved file. */
  async forget() {
    await client.files.add(new Blob(['unsent']));
    await client.forget();
    return (await indexedDB.databases()).map(({ name }) => name);
  },
};

document.body.append(Object.assign(document.createElement('input'), { type: 'file' }));
export type AttachmentsPage = typeof attachments;
Object.assign(window, { attachments });
