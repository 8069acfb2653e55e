import { expect } from 'chai';
import * as v from 'valibot';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { withIds } from '../../../../src/services/collections/local/offline/outbox/action-ids.ts';
import type { Meta } from '../../../../src/services/collections/local/offline/disk/records.ts';
import { errorOf } from '../../../support/errors.ts';
import { Club, type ServeChoices } from '../../access/club.ts';
import { expectWarning } from '../../../support/warnings.ts';
import { drawings, Household } from './household.ts';

function open(store: PartitionStore) {
  const places = collection(store, 'places', {
    row: v.object({ id: v.pipe(v.string(), v.uuid()) }),
    offline: true,
  });
  const calls = actions(store, 'calls', {
    async join(tx) {
      const before = await places.in(tx).where({}).count();
      const { id } = await places.in(tx).insert({ id: tx.id() });
      return { id, other: tx.id(), before };
    },
    echo: (_, given: unknown) => given,
    hidden: () => 'secret',
  });
  return { places, calls };
}

const SERVED: ServeChoices = {
  rules: (_, ring) => {
    const { places, calls } = open(ring);
    const terms = { call: 'writer', accepts: v.any() } as const;
    return [
      allow(places, { read: 'reader' }),
      allow(calls.join, { ...terms, returns: true }),
      allow(calls.echo, { ...terms, returns: true }),
      allow(calls.hidden, terms),
    ];
  },
};

const PLAIN = [0, null, '', [undefined, NaN], { at: new Date(5), bytes: Uint8Array.of(1) }];

describe('the result of an action', () => {
  it('is that of the committed run, with the ids of the run on local rows', () =>
    Household.withHost(async (household, host) => {
      const [, ring] = await household.open('ann');
      const { places, calls } = open(ring);
      const seen = drawings(places.where({}));
      await places.localRows();
      household.cut(ring);
      await household.until(() => outbox(ring).state.status === 'offline');
      const call = calls.join();
      await household.until(() => seen.at(-1)?.length === 1);
      const shown = seen.at(-1)![0]!.id;
      const first = await open(host).calls.join().committed;
      household.sim.heal();
      const second = await call.committed;
      expect(second).to.include({ id: shown, before: 1 });
      expect(new Set([first.id, first.other, second.id, second.other]).size).to.equal(4);
      expect(await Promise.all(PLAIN.map(one => calls.echo(one).committed))).to.deep.equal(PLAIN);
    }));

  it('reaches its tab when another tab has sent the action, and has crashed before it was settled', () =>
    Household.withHost(async (household, host) => {
      const [browser, caller] = await household.open('ann');
      const tabs = [caller, await browser.open(), await browser.open()];
      const [{ calls }] = tabs.map(open) as [ReturnType<typeof open>];
      await Promise.all(tabs.map(tab => outbox(tab).flush()));
      // This tab still saves its actions, and hears of the disk.
      household.cut(caller);
      let sender = caller;
      browser.onWrite = (records, ring) => {
        const { tried, settled } = records.get('meta') as Meta;
        if (tried > settled && sender === caller) [sender, browser.isFull] = [ring, true];
      };
      const call = calls.join();
      const rows = drawings(open(host).places.where({}));
      await household.until(() => rows.at(-1)?.length === 1);
      browser.crash(sender);
      browser.isFull = false;
      expect(await call.committed).to.include({ id: rows.at(-1)![0]!.id });
    }));

  it('is undefined on a peer if it cannot be stored, and the action commits', () =>
    expectWarning(/committed resolves to undefined/, () =>
      Household.withHost(async (_, host) => {
        const { calls } = open(host);
        expect(await calls.echo('x'.repeat(17_000)).committed).to.equal(undefined);
        const large = Array.from({ length: 80 }, (_, at) => String(at).padEnd(16_000));
        expect(await Promise.all(large.map(one => calls.echo(one).committed))).to.deep.equal(large);
      }),
    ));

  it('reaches a client only with returns, also if the answer was lost', () =>
    Club.run(async (club, post) => {
      const { client } = await club.admit('writer');
      const { places, calls } = open(client);
      const seen = drawings(places.where({}));
      await places.localRows();
      expect(await calls.hidden().committed).to.equal(undefined);
      expect(await Promise.all(PLAIN.map(one => calls.echo(one).committed))).to.deep.equal(PLAIN);
      const refusal = await errorOf(calls.echo('x'.repeat(17_000)).committed);
      expect(refusal.message).to.include('calls.echo must be plain data of at most 16 KiB');
      expect(post.errors.splice(0)).to.have.length(1);

      const stop = collection(post.ring, 'places')
        .where({})
        .observe(rows => (post.door.isDown = rows.length > 0));
      const call = calls.join();
      await club.until(() => client.status === 'offline', 60_000);
      stop();
      expect(outbox(client).state.pending).to.have.length(1);
      post.door.isDown = false;
      const { id, before } = await call.committed;
      expect([before, [...new Set(seen.flat().map(row => row.id))]]).to.deep.equal([0, [id]]);
    }, SERVED));
});

describe('tx.id', () => {
  const idOf = (more: object, device?: string): string =>
    withIds({} as never, { writer: 'ab'.repeat(8), number: 1, ...more } as never, device).id();

  it('depends only on the call and the name, if it has one', () => {
    const call = (number: number) =>
      withIds({} as never, { writer: 'ab'.repeat(8), number } as never);
    const [one, other] = [call(1), call(1)];
    const ids = [one.id('a'), one.id(), one.id('b'), one.id(1), one.id('1'), call(2).id('a')];
    expect([other.id('b'), other.id('a'), other.id()]).to.deep.equal([ids[2], ids[0], ids[1]]);
    expect(new Set(ids.map(id => v.parse(v.pipe(v.string(), v.uuid()), id))).size).to.equal(6);
  });

  it('stays the same in a retry, and differs between devices that name the same call', () => {
    expect(idOf({ number: 2, creation: `${'ab'.repeat(8)}-1` })).to.equal(idOf({}));
    expect(idOf({}, '1'.repeat(64))).not.to.equal(idOf({}, '2'.repeat(64)));
  });
});
