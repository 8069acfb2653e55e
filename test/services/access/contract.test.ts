import type { Tabring } from '../../../src/index.ts';
import type { Client } from '../../../src/services/access/client/index.ts';
import {
  allow,
  serve,
  type Gateway,
  type People,
} from '../../../src/services/access/gateway/index.ts';
import { describeService, type Wait } from '../../support/conformance/service-rules.ts';
import { openDb, rulesOf, text } from './club.ts';

const UNKNOWN = '0'.repeat(32);
const fail = (): never => {
  throw new Error('a mistake of the application');
};

async function openGateway(
  ring: Tabring,
  options: Partial<Parameters<typeof serve>[1]> = {},
): Promise<Gateway> {
  const gateway = await serve(ring, { rules: rulesOf(openDb(ring)), ...options });
  await gateway.create();
  return gateway;
}

function callsOf(people: People) {
  return {
    invite: (wait: Wait) => people.invite({ level: 'reader', ...wait }),
    list: (wait: Wait) => people.list(wait),
    invitations: (wait: Wait) => people.invitations(wait),
    revoke: (wait: Wait) => people.revoke(UNKNOWN, wait),
    setLevel: (wait: Wait) => people.setLevel(UNKNOWN, 'reader', wait),
    remove: (wait: Wait) => people.remove(UNKNOWN, wait),
    removeDevice: (wait: Wait) => people.removeDevice(UNKNOWN, wait),
  };
}

describeService('a gateway', {
  open: ({ ring }) => openGateway(ring),
  hook: 'useGateway',
  write: gateway => gateway.resume({ newAddress: true }),
  read: async gateway => (await gateway.create()).address,
  calls: gateway => ({
    ...callsOf(gateway.people),
    create: wait => gateway.create(wait),
    resume: wait => gateway.resume(wait),
    connect: wait => gateway.connect(wait),
  }),
  immediate: [],
  listeners: gateway => ({ on: listener => gateway.on('statuschange', listener) }),
  async failInBackground({ ring }, options) {
    const gateway = await openGateway(ring, {
      rules: [allow(openDb(ring).notes, { read: fail })],
      ...options,
    });
    const client = await gateway.connect();
    await client.accept(await gateway.invite({ level: 'reader' }));
    await openDb(client).notes.get('a').catch(String);
  },
  misuse: gateway => gateway.invite({ level: 'owner' as never }),
});

const gateways = new WeakMap<Tabring, Promise<{ gateway: Gateway; secret: string }>>();
const gatewayOf = (ring: Tabring) =>
  gateways.get(ring) as NonNullable<ReturnType<typeof gateways.get>>;

async function openClient(ring: Tabring, options = {}): Promise<Client> {
  const open = async () => {
    const gateway = await openGateway(ring);
    return { gateway, secret: (await gateway.invite({ level: 'admin' })).secret };
  };
  if (!gateways.has(ring)) gateways.set(ring, open());
  const { gateway, secret } = await gatewayOf(ring);
  const client = await gateway.connect(options);
  if (client.user.id === null) await client.accept(secret);
  return client;
}

let count = 0;

describeService('a client', {
  open: ({ ring }) => openClient(ring),
  hook: 'useClient',
  async write(client, { ring }) {
    const [{ people }, id] = [(await gatewayOf(ring)).gateway, client.user.id ?? ''];
    await people.setLevel(id, 'writer');
    await openDb(client).comments.insert(text(`c${count++}`, id));
    await people.setLevel(id, 'admin');
  },
  read: async client => [client.user.id, await openDb(client).comments.where({}).all()],
  calls: client => ({
    ...callsOf(client.people),
    accept: wait => client.accept(UNKNOWN + UNKNOWN, wait),
  }),
  // The first two always refuse. `forget` works after `close`, too: see client.page.test.ts.
  immediate: ['partition', 'transaction', 'forget'],
  listeners: client => ({ on: listener => client.on('userchange', listener) }),
  async failInBackground({ ring }, options) {
    openDb(await openClient(ring, options))
      .comments.where({})
      .observe(fail);
  },
  misuse: client => client.accept(7 as never),
});
