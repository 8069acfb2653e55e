import { Tabring, type JoinOptions, type PendingOptions } from '../../../../src/index.ts';
import { collection, outbox, type Attachment } from '../../../../src/services/collections/index.ts';
import { RingOutbox } from '../../../../src/services/collections/elements/ring-outbox/ring-outbox.ts';
import { openFiles } from '../../../../src/services/files/index.ts';

/* Expenses with photos. The page counts the bytes that it uploads, and the upload stalls after `bytesMax` of them. */

const line = { bytes: 0, bytesMax: Infinity };
// oxlint-disable-next-line typescript/unbound-method -- It is called with its socket.
const { send } = WebSocket.prototype;
WebSocket.prototype.send = function (data) {
  if (
    data instanceof Uint8Array &&
    new TextDecoder().decode(data.subarray(0, 32)).includes('putPiece')
  ) {
    if (line.bytes >= line.bytesMax) return;
    line.bytes += data.length;
  }
  send.call(this, data);
};

const input = Object.assign(document.createElement('input'), { type: 'file' });
const status = new RingOutbox();
document.body.append(input, status);

let ring: Tabring;
const expenses = () =>
  collection<{ id: string; photo: Attachment }>(ring, 'expenses', {
    files: ['photo'],
    offline: true,
  });

const receipts = {
  line,
  pending: (options: PendingOptions): Promise<number> => Tabring.pending(options),
  async open(options: JoinOptions): Promise<void> {
    status.ring = ring = await Tabring.join(options);
    await expenses().where({}).all();
  },
  async attach(): Promise<void> {
    const photo = await (await openFiles(ring)).add(input.files![0]!);
    await expenses().insert({ id: 'fuel', photo });
  },
  async remove(): Promise<void> {
    await expenses().delete('fuel');
    await outbox(ring).flush();
  },
  /** The SHA-256 hash of each MiB. */
  async read(): Promise<string[]> {
    const hashes: string[] = [];
    const { size } = (await expenses().get('fuel'))!.photo;
    for (let from = 0; from < size; from += 2 ** 20) {
      const part = await expenses().file('fuel', 'photo', { from, to: from + 2 ** 20 });
      const hash = new Uint8Array(await crypto.subtle.digest('SHA-256', await part.arrayBuffer()));
      hashes.push(btoa(String.fromCharCode(...hash)));
    }
    return hashes;
  },
  /** How far the collection of the only file has come. */
  async stage(id: string): Promise<string> {
    const record = await ring.partition(`tabring/files/${id.charAt(0)}`).get(`r/${id}`);
    const { unconfirmedBy, releasedAt, droppedAt } = record as Record<string, unknown>;
    if (unconfirmedBy) return 'unconfirmed';
    return droppedAt ? 'dropped' : releasedAt ? 'released' : 'pinned';
  },
  id: async (): Promise<string> => (await expenses().get('fuel'))!.photo.id,
};

Object.assign(window, { receipts });
