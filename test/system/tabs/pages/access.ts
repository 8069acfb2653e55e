import * as v from 'valibot';
import { Tabring } from '../../../../src/index.ts';
import { connect, type Client } from '../../../../src/services/access/client/index.ts';
import { allow, serve, type Gateway } from '../../../../src/services/access/gateway/index.ts';
import { collection, type Collection } from '../../../../src/services/collections/index.ts';

const row = v.object({
  id: v.string(),
  who: v.string(),
  bytes: v.optional(v.instance(Uint8Array)),
});

let gateway: Gateway;
let client: Client;
let notes: Collection<v.InferOutput<typeof row>>;
let shown: unknown;

const access = {
  async serve(signaling: string) {
    const ring = await Tabring.join({
      network: 'access',
      secret: 'a secret that only the peers know',
      signaling,
    });
    notes = collection(ring, 'notes', { row });
    gateway = await serve(ring, {
      rules: [allow(notes, { author: 'who', read: 'reader', insert: 'writer' })],
    });
    const { address } = await gateway.create();
    return { address, secret: (await gateway.invite({ level: 'writer' })).secret };
  },
  async serveOpen(signaling: string) {
    const ring = await Tabring.join({ network: 'open', signaling });
    const outcome = await serve(ring, { rules: [] }).then(({ status }) => status, String);
    await ring.leave();
    return outcome;
  },
  async connect(signaling: string, address: string, secret: string) {
    client = await connect({ network: 'access', address, signaling });
    notes = collection(client, 'notes', { row });
    const onError = (error: unknown) => (shown = (error as { code: string }).code);
    notes
      .where({})
      .observe(rows => (shown = rows.map(({ id, bytes }) => `${id} ${bytes?.length}`).join()), {
        onError,
      });
    return (await client.accept(secret, { timeoutMs: 30_000 })).id ?? '';
  },
  /** Why a client does not get online. */
  async refusal(signaling: string, address: string) {
    client = await connect({ network: 'access', address, signaling });
    while (!client.error && client.status !== 'online') {
      await new Promise(resolve => setTimeout(resolve, 50));
    }
    return client.error?.message ?? client.status;
  },
  insert: (id: string, who: string, size: number) =>
    notes.insert({ id, who, bytes: new Uint8Array(size) }).then(
      () => 'committed',
      (error: { code: string }) => error.code,
    ),
  remove: (id: string) => gateway.people.remove(id),
  shown: () => shown,
};

export type AccessPage = typeof access;
Object.assign(window, { access });
