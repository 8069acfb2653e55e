import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type {
  Item,
  ReplicaRead,
  ReplicaWrite,
} from '../../../../src/core/replication/replica-message.ts';
import { setKey } from '../../../../src/core/replication/content/set-key.ts';
import type { View } from '../../../../src/core/replication/views/view.ts';
import { idOf, planOf } from '../../transaction/handmade-plans.ts';
import {
  ballotOf,
  FIRST_SLOT,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
  type ActorOptions,
} from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'X B C');
const NEXT = viewOf(4, 'X B D', [1, 1, 4]);
const FROZEN = {
  promised: ballotOf(5, 'B'),
  accepted: {
    ballot: ballotOf(5, 'B'),
    proposal: { owners: ['X', 'B', 'D'] as PeerId[], since: [1, 1, 4] },
  },
};

const empty = new HandmadeReplicas();
const KEY = empty.keyIn(0);
const OTHER = empty.keyIn(0, 1);

function world(
  parts: Parameters<typeof slotRecord>[2] = { cells: { 0: 'holding' } },
  options: ActorOptions = {},
): HandmadeReplicas {
  return new HandmadeReplicas().add('X', { slots: [slotRecord(0, VIEW, parts)], ...options });
}

function read(view: View = VIEW, replicas: number[] = [0], valueBytesMax = 1_000): ReplicaRead {
  return { type: 'replica.read', key: KEY, view, replicas, valueBytesMax };
}

function write(item: Item, view: View = VIEW): ReplicaWrite {
  return { type: 'replica.write', view, replicas: [0], item };
}

function pull(view: View, digest: string | null = '', slots: [number, number][] = [[0, 0]]) {
  const digests = slots.flatMap(([first, last]) =>
    Array.from({ length: last - first + 1 }, () => digest ?? ''),
  );
  return { type: 'replica.pull' as const, groups: [{ slots, view }], digests, after: null };
}

describe('ContentServer', () => {
  it('answers a read with version, value, epoch and only the replicas that it holds', () => {
    const own = world({ cells: { 0: 'holding' } }, { items: [itemOf(KEY, 4)] });
    const said = own.ask('X', read(VIEW, [0, 1, 2]));
    expect(said).to.deep.include({
      slot: 0,
      epoch: 3,
      replicas: [0],
      version: versionOf(4),
      hasValue: true,
    });
    expect(said.value).to.deep.equal(itemOf(KEY, 4).value);
    const bare = own.ask('X', read(VIEW, [0], 0));
    expect(bare).to.deep.include({ version: versionOf(4), value: null, hasValue: true });
  });

  it('answers a read of an absent key with the floor', () => {
    const said = world({ cells: { 0: 'holding' }, collected: 5, raised: 9 }).ask('X', read());
    expect(said).to.deep.include({ version: null, floor: 9, value: null, hasValue: false });
  });

  for (const state of ['learning', 'lost'] as const) {
    it(`refuses reads and writes as busy in a cell that is ${state}`, () => {
      const own = world({ cells: { 0: state } }, { items: [itemOf(KEY, 4)] });
      expect(own.ask('X', read(), 'replica.no').reason).to.equal('busy');
      expect(own.ask('X', write(itemOf(OTHER, 4)), 'replica.no').reason).to.equal('busy');
      expect(own.keeper('X').items.get(OTHER)).to.equal(null);
      const seen = own.ask('X', { type: 'replica.inspect', cell: 0, key: KEY });
      expect(seen).to.deep.include({ state: 'learning', version: null, hasValue: false });
    });
  }

  it('refuses reads and writes in a frozen cell, but serves copies of it', () => {
    const own = world({ cells: { 0: 'holding' }, ...FROZEN }, { items: [itemOf(KEY, 4)] });
    expect(own.ask('X', read(), 'replica.no').reason).to.equal('busy');
    expect(own.ask('X', write(itemOf(KEY, 5)), 'replica.no').reason).to.equal('busy');
    expect(own.keeper('X').items.version(KEY)).to.deep.equal(versionOf(4));
    expect(own.ask('X', pull(VIEW)).holders).to.have.length(1);
  });

  it('refuses a read for cells of other owners', () => {
    const own = world();
    expect(own.ask('X', read(VIEW, [1, 2]), 'replica.no').reason).to.equal('busy');
  });

  it('refuses requests of an older epoch, and returns the current view', () => {
    const own = world();
    for (const question of [read(viewOf(2, 'X B C')), write(itemOf(KEY, 1), viewOf(2, 'X B C'))]) {
      const said = own.ask('X', question, 'replica.no');
      expect(said.reason).to.equal('moved');
      expect(said.view).to.deep.equal(VIEW);
    }
    expect(own.keeper('X').items.get(KEY)).to.equal(null);
  });

  it('adopts the newer view of a request before it answers', () => {
    const own = world({ cells: { 0: 'holding' } }, { items: [itemOf(KEY, 4)] });
    const said = own.ask('X', read(NEXT));
    expect(said.epoch).to.equal(4);
    expect(own.stored('X', 0)?.view.epoch).to.equal(4);
    const replaced = viewOf(5, 'E B D', [5, 1, 4]);
    const refused = own.ask('X', read(replaced), 'replica.no');
    expect(refused.reason, 'where it owns nothing').to.equal('busy');
  });

  it('refuses reads and copies for a view of another lineage', () => {
    const own = world();
    const elsewhere = { ...viewOf(9, 'X B C'), lineage: { foundedAtMs: 7, id: 'Z' as PeerId } };
    expect(own.ask('X', read(elsewhere), 'replica.no').reason).to.equal('otherLineage');
    expect(own.ask('X', pull(elsewhere)).holders).to.deep.equal([]);
  });

  it('stores an acknowledged write with strict durability', () => {
    const own = world();
    const item = itemOf(KEY, 1);
    own.ask('X', write(item));
    expect(own.storedItem('X', KEY)).to.deep.equal(item);
    expect(own.kept.at(-1)?.durability).to.equal('strict');
    own.ask('X', write(itemOf(KEY, 2)));
    expect(own.kept.at(-1)?.durability).to.equal('strict');
    own.restart('X');
    expect(own.ask('X', read()).version).to.deep.equal(versionOf(2));
  });

  it('acknowledges an older item without replacing the newer one', () => {
    const own = world({ cells: { 0: 'holding' } }, { items: [itemOf(KEY, 4)] });
    own.ask('X', write(itemOf(KEY, 3)));
    expect(own.keeper('X').items.version(KEY)).to.deep.equal(versionOf(4));
    expect(own.storedItem('X', KEY)?.version).to.deep.equal(versionOf(4));
    own.ask('X', write(itemOf(KEY, 4, 'v')));
    expect(own.keeper('X').items.version(KEY), 'of two that tie').to.deep.equal(versionOf(4));
    own.ask('X', write(itemOf(KEY, 4, 'x')));
    expect(own.keeper('X').items.version(KEY)).to.deep.equal(versionOf(4, 'x'));
  });

  it('refuses a write of an absent key at or below the floor', () => {
    for (const floors of [{ collected: 5 }, { raised: 5 }]) {
      const own = world({ cells: { 0: 'holding' }, ...floors });
      const low = own.ask('X', write(itemOf(KEY, 5)), 'replica.no');
      expect(low).to.deep.include({ reason: 'tooLow', floor: 5 });
      expect(own.keeper('X').items.get(KEY)).to.equal(null);
      own.ask('X', write(itemOf(KEY, 6)));
    }
  });

  describe('on a request for a copy', () => {
    it('durably adopts the newer epoch of the requester, and refuses requests of the old one', () => {
      const own = world({ cells: { 0: 'holding' } }, { items: [itemOf(KEY, 4)] });
      const said = own.ask('X', pull(NEXT));
      expect(said.holders).to.deep.equal([{ slots: [[0, 0]], epoch: 4, replicas: [0] }]);
      expect(own.epoch('X', 0)).to.equal(4);
      expect(own.stored('X', 0)?.view.epoch, 'durable').to.equal(4);
      const late = own.ask('X', write(itemOf(KEY, 9)), 'replica.no');
      expect(late.reason, 'a write of the epoch that the copy is of').to.equal('moved');
      const vote = { type: 'view.prepare' as const, ballot: ballotOf(9, 'C') };
      const groups = [{ slots: FIRST_SLOT, view: VIEW }];
      expect(own.ask('X', { ...vote, groups }, 'view.prepareOk').groups).to.deep.equal([]);
    });

    it('serves no copy from a learning cell', () => {
      const own = world({ cells: { 0: 'learning' } }, { items: [itemOf(KEY, 4)] });
      const said = own.ask('X', pull(VIEW));
      expect(said).to.deep.include({ holders: [], same: [], different: [] });
    });

    it('labels held cells with the current epoch, and retained cells with the previous one', () => {
      const parts = {
        cells: { 0: 'holding' },
        retained: { epoch: 2, replicas: [1] },
      } as const;
      const own = world({ ...parts, retained: { epoch: 2, replicas: [1] } });
      const said = own.ask('X', pull(VIEW));
      expect(said.holders).to.deep.equal([
        { slots: [[0, 0]], epoch: 3, replicas: [0] },
        { slots: [[0, 0]], epoch: 2, replicas: [1] },
      ]);
    });

    it('sends items to an empty requester, versions for another digest, and nothing for an equal one', () => {
      const own = world({ cells: { 0: 'holding' } }, { items: [itemOf(KEY, 4), itemOf(OTHER, 1)] });
      const whole = own.ask('X', pull(VIEW));
      expect(whole.different[0]?.items.map(({ key }) => key)).to.have.members([KEY, OTHER]);
      const listed = own.ask('X', pull(VIEW, 'something else'));
      expect(listed.different[0]?.items).to.deep.equal([]);
      expect(listed.different[0]?.versions.map(({ key }) => key)).to.have.members([KEY, OTHER]);
      const digest = `${own.keeper('X').items.digest(0)} 0 0`;
      const same = own.ask('X', pull(VIEW, digest));
      expect(same).to.deep.include({ same: [[0, 0]], different: [] });
    });

    it('returns the newer view to an outdated requester', () => {
      const said = world().ask('X', pull(viewOf(2, 'X B C')));
      expect(said.newer).to.deep.equal([{ slots: [[0, 0]], view: VIEW }]);
      expect(said).to.deep.include({ holders: [], different: [] });
    });

    it('ignores slots that do not exist, and views of another degree', () => {
      const own = world();
      const far = own.ask('X', pull(VIEW, '', [[4, 6]]));
      expect(far).to.deep.include({ newer: [], holders: [], same: [], different: [] });
      const wide = viewOf(9, 'X B C D');
      expect(own.ask('X', pull(wide)).holders).to.deep.equal([]);
      expect(own.epoch('X', 0)).to.equal(3);
      expect(own.count('view.strangeSlot')).to.equal(4);
    });

    it('counts ranges and earlier versions when it limits the size of the pending transactions', () => {
      const bound = 'x'.repeat(900);
      const ranges = Array.from({ length: 100 }, (_, i) => {
        return { from: `${i}${bound}`, to: `${i}${bound}y`, content: 'of rows' };
      });
      const earlier = Array.from({ length: 60 }, () => new Uint8Array(3_000));
      const partition = {
        key: setKey('room'),
        op: 'read',
        group: 1,
        content: 'ranges',
        ranges,
      } as const;
      for (const [more, written] of [
        [[partition], {}],
        [[], { earlier }],
      ] as const) {
        const own = world();
        const ids = [1, 2, 3].map(counter => idOf(counter));
        for (const [i, id] of ids.entries()) {
          const earlierCount = 'earlier' in written ? { earlierCount: earlier.length } : {};
          const item = { key: own.keyIn(0, i), ...earlierCount };
          const plan = planOf([VIEW, viewOf(3, 'A B C')], [item, ...more]);
          const values = [{ item: 0, value: null, ...written }];
          own.throwAt('X', { type: 'transaction.prepare', id, floor: 1, plan, values }, 'M');
        }
        // Each takes about 180 kB, of the 256 that an answer has for them.
        const said = own.ask('X', pull(VIEW));
        expect(said.pending.map(({ of }) => of.id)).to.deep.equal(ids.slice(0, 1));
        expect(said.toldTo).to.deep.equal(ids[0]);
      }
    });

    it('returns fetched items up to the portion size, and the number of keys that it has handled', () => {
      const own = new HandmadeReplicas({ config: { portionBytes: 100 } }).add('X', {
        slots: [slotRecord(0, VIEW, { cells: { 0: 'holding' } })],
        items: [itemOf(KEY, 4), itemOf(OTHER, 1)],
      });
      const said = own.ask('X', { type: 'replica.fetch', keys: ['nobody', KEY, OTHER] });
      expect(said.items.map(({ key }) => key)).to.deep.equal([KEY, OTHER]);
      expect(said.asked).to.equal(3);
      const part = own.ask('X', { type: 'replica.fetch', keys: [KEY, OTHER, 'nobody'] });
      expect(part.asked).to.equal(2);
    });
  });

  it('ignores a read of another degree, and an inspection of a cell that does not exist', () => {
    const own = world();
    expect(own.answers('X', read(viewOf(9, 'X B C D')))).to.equal(false);
    expect(own.answers('X', { type: 'replica.inspect', cell: 12, key: KEY })).to.equal(false);
    expect(own.count('view.strangeSlot')).to.equal(1);
    expect(own.count('replica.strangeCells')).to.equal(1);
    expect(own.epoch('X', 0)).to.equal(3);
  });

  it('counts unsolicited answers and unknown timers', () => {
    const own = world();
    own.throwAt('X', { type: 'replica.writeOk', slot: 0, epoch: 3, replicas: [0] });
    own.throwAt('X', { type: 'view.chosenOk' });
    own.timer('X', 'nothing.known');
    expect(own.count('replica.strangeDelivery')).to.equal(2);
    expect(own.count('replica.strangeTimer')).to.equal(1);
  });
});
