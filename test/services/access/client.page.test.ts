import { expect } from 'chai';
import { createElement, StrictMode, useMemo, type ReactNode } from 'react';
import { createRoot, type Root } from 'react-dom/client';
import * as v from 'valibot';
import type { Tabring } from '../../../src/index.ts';
import { holdEdits, notePrefixesOf } from '../../../src/kit/writes.ts';
import {
  useClient,
  useGateway,
  useOutbox,
  usePresence,
  useRows,
  type ClientState,
} from '../../../src/react/index.ts';
import { connect } from '../../../src/services/access/client/index.ts';
import { allow, serve, type Gateway } from '../../../src/services/access/gateway/index.ts';
import { RingOutbox } from '../../../src/services/collections/elements/index.ts';
import {
  actions,
  collection,
  importFile,
  live,
  RowsSource,
  outbox,
  Presence,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { join, leaveAll } from '../../api/rings.ts';
import { codeOf, errorOf } from '../../support/errors.ts';
import { until, untilEqual } from '../collections/tasks.ts';

const row = v.object({ id: v.string() });
const notesOf = (store: PartitionStore) => collection(store, 'notes', { row, offline: true });
const rulesOf = (ring: Tabring) => [allow(notesOf(ring), { read: 'reader', insert: 'writer' })];

/** A socket that never opens, so that the client is offline without a request. */
class DeadSocket extends EventTarget {
  binaryType = '';
  bufferedAmount = 0;
  constructor() {
    super();
    queueMicrotask(() => this.dispatchEvent(new Event('close')));
  }
  send(): void {}
  close(): void {}
}

describe('a client in a page', () => {
  let root: Root | undefined;
  let page: HTMLElement;
  let network: string;
  let ring: Tabring;
  /** These rings have no signaling server, which each gateway reports. */
  const onError = (error: unknown): void => void expect(error).to.include({ code: 'unreachable' });
  const databases = async () =>
    (await indexedDB.databases()).filter(({ name }) =>
      name?.startsWith(`tabring-client/${network}/`),
    );

  beforeEach(async () => {
    network = `access-${crypto.randomUUID()}`;
    page = document.body.appendChild(document.createElement('main'));
    ring = await join({ network, store: 'indexeddb' });
  });
  afterEach(() => {
    root?.unmount();
    page.remove();
    return leaveAll();
  });

  it('works with the hooks for gateways, clients, rows, the outbox and presence', async () => {
    let latest: { gateway: Gateway | null; state: ClientState } | undefined;
    const App = (): ReactNode => {
      const rules = useMemo(() => rulesOf(ring), []);
      const { gateway, status } = useGateway(ring, {
        rules,
        presence: { room: 'reader' },
        onError,
      });
      const state = useClient({ gateway });
      const { client, user } = state;
      const notes = useMemo(() => client && notesOf(client), [client]);
      const { rows } = useRows(notes && notes.where({}));
      const others = usePresence(
        useMemo(() => client && new Presence(client, 'room', 'first'), [client]),
      );
      latest = { gateway, state };
      return [
        status,
        state.status,
        user?.level,
        useOutbox(client).status,
        ...rows.map(({ id }) => id),
        ...others.map(other => other.state),
      ].join(' ');
    };
    const isShown = (text: string) => untilEqual(() => page.textContent, text);
    (root = createRoot(page)).render(createElement(StrictMode, null, createElement(App)));
    await isShown('no-address offline visitor offline');
    const gateway = latest?.gateway as Gateway;
    await gateway.create();
    await isShown('serving online visitor online');
    const invitation = await gateway.invite({ level: 'writer', uses: 2 });
    await latest?.state.client?.accept(invitation);
    const second = await gateway.connect({ device: 'second' });
    await second.accept(invitation);
    await notesOf(second).insert({ id: 'a' });
    new Presence(second, 'room', 'second').observe(() => {});
    await isShown('serving online writer online a second');
    root.unmount();
    await until(() => gateway.status === 'closed' && latest?.state.client?.status === 'closed');
  });

  it('does not remove its own device before the text of its other pages is sent', async () => {
    const gateway = await serve(ring, { rules: rulesOf(ring), onError });
    await gateway.create();
    const client = await gateway.connect();
    await client.accept(await gateway.invite({ level: 'writer' }));
    await notesOf(client).localRows();

    const leftByClosedPage = `${notePrefixesOf(client, 'text', 'notes').own}batch`;
    localStorage.setItem(leftByClosedPage, 'text');
    const code = await codeOf(client.people.removeDevice(client.device));
    localStorage.removeItem(leftByClosedPage);
    expect([code, client.user.level]).to.deep.equal(['unsent', 'writer']);

    // As for another tab's batch, this page has the lock to go by, and no way to save it.
    const endHold = holdEdits(client);
    const removed = client.people.removeDevice(client.device);
    const isAwaited = async () =>
      (await navigator.locks.query()).pending!.some(
        ({ name, mode }) => name!.endsWith('held-edits') && mode === 'exclusive',
      );
    await untilEqual(isAwaited, true);
    await notesOf(client).insert({ id: 'typed' });
    endHold();
    await removed;
    expect(await notesOf(ring).get('typed')).to.deep.equal({ id: 'typed' });
  });

  it('resumes its copy from the database, and deletes it there when it is denied', async () => {
    const gateway = await serve(ring, { rules: rulesOf(ring), onError });
    const { address } = await gateway.create();
    const own = notesOf(ring);
    await own.insertAll([{ id: 'a' }, { id: 'b' }]);
    const idsOf = async (store: PartitionStore) =>
      (await notesOf(store).localRows())
        .map(({ id }) => id)
        .sort()
        .join();
    const first = await gateway.connect();
    const { id } = await first.accept(await gateway.invite({ level: 'writer' }));
    expect(await idsOf(first)).to.equal('a,b');
    await first.close();

    await Promise.all([own.delete('a'), own.insert({ id: 'c' })]);
    const second = await gateway.connect();
    await untilEqual(() => idsOf(second), 'b,c');
    await gateway.people.remove(id!);
    await untilEqual(() => codeOf(idsOf(second)), 'denied');
    await second.close();
    const options = { network, address, url: 'ws://127.0.0.1:1/', WebSocket: DeadSocket as never };
    const third = await connect(options);
    expect(await codeOf(idsOf(third))).to.equal('unreachable');
    await third.forget();
  });

  it('keeps its key, its user, its copy and its edits while it is offline, until it forgets them', async () => {
    const gateway = await serve(ring, { rules: rulesOf(ring), onError });
    const { address } = await gateway.create();
    const first = await gateway.connect();
    const user = await first.accept(await gateway.invite({ level: 'writer' }));
    await notesOf(first).insert({ id: 'a' });
    await outbox(first).flush();
    await first.close();

    const options = { network, address, url: 'ws://127.0.0.1:1/', WebSocket: DeadSocket as never };
    let state: ClientState | undefined;
    const App = (): ReactNode => (state = useClient(options)).status;
    (root = createRoot(page)).render(createElement(StrictMode, null, createElement(App)));
    await untilEqual(() => page.textContent, 'offline');
    expect([state?.user, state?.client?.device]).to.deep.equal([user, first.device]);
    expect(state?.error).to.include({ code: 'unreachable' });
    const offline = await connect(options);
    await notesOf(offline).insert({ id: 'b' });
    expect(await notesOf(offline).where({}).all({ optimistic: true })).to.deep.equal([
      { id: 'a' },
      { id: 'b' },
    ]);
    const element = Object.assign(new RingOutbox(), { client: offline });
    page.after(element);
    await until(() => element.shadowRoot?.textContent?.includes('notes.insert') === true);
    element.remove();

    expect(await databases()).to.have.length(2);
    expect(await codeOf(offline.forget())).to.equal('unsent');
    expect((await offline.forget({ force: true })).map(({ args }) => args)).to.deep.equal([
      { id: 'b' },
    ]);
    await untilEqual(() => page.textContent, 'closed');
    expect([await databases(), await codeOf(offline.people.list())]).to.deep.equal([[], 'aborted']);
    const fresh = await gateway.connect();
    expect([fresh.user.id, fresh.device === first.device]).to.deep.equal([null, false]);
    await outbox(fresh).flush();
    expect([outbox(fresh).state.rejected, await notesOf(ring).get('b')]).to.deep.equal([
      [],
      undefined,
    ]);
  });

  it('splits a bill in its group, deletes the group, removes itself, and is forgotten in all its pages', async () => {
    type Bill = { id: string; home: string; cents?: string; isPaid?: boolean };
    const open = (store: PartitionStore) => {
      const bills = collection<Bill>(store, 'bills', {
        indexes: { byHome: ['home'] },
        offline: store !== ring,
      });
      const { split } = actions(store, 'bills', {
        async split(tx, { home }: { home: string }) {
          const all = await bills.in(tx).where({}).all();
          for (const { id } of all) await bills.in(tx).insert({ id: tx.id(id), home });
          return all.length;
        },
      });
      return { bills, split };
    };
    const [own, group] = [open(ring), 'home'];
    const rules = [
      allow(own.bills, {
        group,
        read: 'reader',
        update: ['writer', ({ changed }) => changed.join() === 'isPaid'],
      }),
      allow(own.split, {
        group,
        reads: 'groups',
        call: 'writer',
        accepts: v.object({ home: v.string() }),
        returns: true,
      }),
    ];
    const gateway = await serve(ring, { rules, groups: { create: 'reader' }, onError });
    await gateway.create();
    const client = await gateway.connect();
    await client.accept(await gateway.invite({ level: 'reader' }));
    const [{ id: home }, { id: kept }] = [
      await client.groups.create(),
      await client.groups.create(),
    ];
    const lines: number[] = [];
    const table = `id,home,cents\nrent,${home},1\nother,x,2\nTotal,x,3`;
    await importFile(own.bills, table, { onWarning: ({ line }) => lines.push(line) });
    const { bills, split } = open(client);
    const list = new RowsSource(bills.where({}));
    const stop = list.listen(() => {});
    await untilEqual(() => list.state.rows.length, 1);
    const call = split({ home });
    await call.saved;
    const share = (await bills.localRows()).find(({ id }) => id !== 'rent')!;
    await bills.update(share.id, { isPaid: true });
    await outbox(client).flush();
    const paid = await bills.get(share.id, { consistency: 'linearizable' });
    expect([lines, await call.committed, paid?.isPaid]).to.deep.equal([[4], 1, true]);
    const tooLong = await errorOf(own.bills.insert({ id: 'long', home: 'x'.repeat(2_000) }));
    expect(tooLong).to.have.nested.property('limit.name', 'index-bytes');

    await client.groups.rename(kept, 'Flat');
    await client.groups.delete(home);
    expect(await client.groups.list()).to.deep.equal([{ id: kept, label: 'Flat', level: 'admin' }]);
    await own.bills.insert({ id: 'private', home: kept });
    await untilEqual(() => list.state.rows.map(({ id }) => id).join(), 'private');
    const second = await gateway.connect();
    const theirs = open(second).bills;
    const count = live(second, tx => theirs.in(tx).where({}).count());
    const stops = [stop, count.listen(() => {})];
    await untilEqual(() => count.state.value, 1);
    await client.forget();
    await untilEqual(() => [list.state.rows.length, count.state.value].join(), '0,');
    for (const one of stops) one();
    const next = await gateway.connect();
    const { id } = await next.accept(await gateway.invite({ level: 'reader' }));
    await next.people.remove(id!);
    expect([next.user.isRemoved, await own.bills.where({ home }).count()]).to.deep.equal([true, 0]);
  });

  it('sends its edits before it forgets them, and forgets after it was closed', async () => {
    const gateway = await serve(ring, { rules: rulesOf(ring), onError });
    await gateway.create();
    const client = await gateway.connect();
    await client.accept(await gateway.invite({ level: 'writer' }), { name: 'Ann' });
    await notesOf(client).insert({ id: 'a' });
    expect(await client.forget()).to.deep.equal([]);
    expect(await notesOf(ring).get('a')).to.deep.equal({ id: 'a' });
    const closed = await gateway.connect();
    await closed.close();
    expect([await closed.forget(), await databases()]).to.deep.equal([[], []]);
  });
});
