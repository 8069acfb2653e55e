import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import {
  FORGOTTEN_KEY,
  parseBlock,
  parseForgotten,
  recordsOf,
  type Forgotten,
  type SlotRecord,
} from '../../../../src/core/replication/views/slot-records.ts';
import { SlotTable } from '../../../../src/core/replication/views/slot-table.ts';
import type { ReplicaOut } from '../../../../src/core/replication/replica-contract.ts';
import {
  nextView,
  replaceOwner,
  type Proposal,
  type View,
} from '../../../../src/core/replication/views/view.ts';
import { ballotOf, slotRecord, viewOf } from '../handmade-replicas.ts';

const SELF = 'X' as PeerId;
const TO_D: Proposal = { owners: ['X', 'B', 'D'] as PeerId[], since: [1, 1, 4] };
const WHOLE = { slots: new Set<number>(), isAll: false };

function tableOf(records: readonly SlotRecord[], damaged: readonly number[] = []): SlotTable {
  return new SlotTable(SELF, records, { slots: new Set(damaged), isAll: false });
}

/** The table of the next run, whose store has what the last one wrote. */
function restarted({ records, forgotten }: Pick<Flushed, 'records' | 'forgotten'>): SlotTable {
  const lastChosen = new Map(
    [...forgotten].flatMap(([slot, view]) => (view ? [[slot, view]] : [])),
  );
  return new SlotTable(SELF, records, {
    slots: new Set(forgotten.keys()),
    isAll: false,
    lastChosen,
  });
}

type Flushed = ReturnType<typeof flushed>;

/** What the table writes, slot by slot, as it comes back from a store. */
function flushed(table: SlotTable) {
  let forgotten: Forgotten = new Map();
  const records: SlotRecord[] = [];
  const told: number[] = [];
  const out = {
    persist: (changes, durability) => {
      expect(durability).to.equal('strict');
      for (const { table: of, key, value } of changes) {
        if (of === 'meta') {
          expect(key).to.equal(FORGOTTEN_KEY);
          const kept = value === undefined ? new Map() : parseForgotten(structuredClone(value));
          if (!kept) throw new Error('what is forgotten cannot be read again');
          forgotten = kept;
          continue;
        }
        const block = parseBlock(key, structuredClone(value));
        if (!block) throw new Error(`${key} cannot be read again`);
        records.push(...block);
      }
    },
    emit: event => {
      if (event.type === 'replica.slotsChanged') told.push(...event.slots);
    },
  } as Partial<ReplicaOut> as ReplicaOut;
  table.flush(out);
  return { records, told, forgotten };
}

function states(table: SlotTable, slot = 0): Record<number, string> {
  return Object.fromEntries(table.get(slot)?.cells ?? []);
}

describe('SlotTable', () => {
  it('marks a write as cleanup only if none of its records carries a promise', () => {
    const retained = { epoch: 2, replicas: [1] };
    const slots = [0, 1, 64].map(slot => slotRecord(slot, viewOf(3, 'X B C'), { retained }));
    const table = tableOf(slots);
    for (const { slot } of slots) table.release(slot);
    table.touch(1);
    const written: unknown[] = [];
    const out: Partial<ReplicaOut> = {
      persist: (changes, durability) =>
        written.push([durability, ...changes.map(({ key, isTidying }) => [key, isTidying])]),
      emit: () => {},
    };
    table.flush(out as ReplicaOut);
    expect(written).to.deep.equal([['strict', ['0', false], ['1', true]]]);
  });

  it('keeps a cell active that its peer has owned throughout the missed epochs', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    expect(table.adopt(0, viewOf(9, 'X D E', [1, 5, 7]), null)).to.equal(true);
    expect(states(table)).to.deep.equal({ 0: 'holding' });
    expect(table.state(0, 0)).to.equal('active');
  });

  it('copies a cell again that had another owner in between', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    table.adopt(0, viewOf(9, 'X B C', [7, 1, 1]), null);
    expect(states(table)).to.deep.equal({ 0: 'learning' });
    expect(table.state(0, 0)).to.equal('learning');
  });

  it('keeps an unfilled cell learning in the next view', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'learning' } })]);
    table.adopt(0, viewOf(4, 'X B D', [1, 1, 4]), null);
    expect(states(table)).to.deep.equal({ 0: 'learning' });
  });

  it('starts a second cell of a slot as learning, although the first is active', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    table.adopt(0, viewOf(4, 'X X C', [1, 4, 1]), null);
    expect(states(table)).to.deep.equal({ 0: 'holding', 1: 'learning' });
  });

  it('rejects a view that is not newer, or is of another lineage', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    expect(table.adopt(0, viewOf(2, 'A B C'), null)).to.equal(false);
    expect(table.adopt(0, viewOf(3, 'A B C'), null)).to.equal(false);
    const elsewhere = { ...viewOf(8, 'A B C'), lineage: { foundedAtMs: 5, id: 'Z' as PeerId } };
    expect(table.adopt(0, elsewhere, null)).to.equal(false);
    expect(table.view(0)?.epoch).to.equal(3);
  });

  it('clears its promise and accepted proposal only when the epoch ends', () => {
    const record = slotRecord(0, viewOf(3, 'X B C'), {
      cells: { 0: 'holding' },
      promised: ballotOf(7, 'B'),
      accepted: { ballot: ballotOf(7, 'B'), proposal: TO_D },
    });
    const table = tableOf([record]);
    expect(table.state(0, 0)).to.equal('frozen');
    table.adopt(0, viewOf(3, 'X B C'), viewOf(2, 'X B C'));
    expect(table.get(0)?.promised).to.deep.equal(ballotOf(7, 'B'));
    expect(table.get(0)?.before?.epoch).to.equal(2);
    table.adopt(0, viewOf(4, 'X B D', [1, 1, 4]), null);
    expect(table.get(0)?.promised).to.equal(null);
    expect(table.get(0)?.accepted).to.equal(null);
    expect(table.state(0, 0)).to.equal('active');
  });

  it('retains a lost cell for the next epoch, but not if it has skipped one', () => {
    const record = slotRecord(0, viewOf(3, 'X X C'), { cells: { 0: 'holding', 1: 'holding' } });
    const next = tableOf([record]);
    next.adopt(0, viewOf(4, 'X D C', [1, 4, 1]), null);
    expect(next.get(0)?.retained).to.deep.equal({ epoch: 3, replicas: [1] });
    const later = tableOf([record]);
    later.adopt(0, viewOf(5, 'X D C', [1, 4, 1]), null);
    expect(later.get(0)?.retained).to.equal(null);
  });

  describe('with damaged records', () => {
    it('marks a cell as lost, also in the next epoch', () => {
      const table = tableOf([], [0]);
      table.adopt(0, viewOf(3, 'X B C'), null);
      expect(states(table)).to.deep.equal({ 0: 'lost' });
      table.adopt(0, viewOf(4, 'X B D', [1, 1, 4]), null);
      expect(states(table), 'in the next epoch, still').to.deep.equal({ 0: 'lost' });
    });

    it('marks a cell as lost even if the view says that it is new', () => {
      const table = tableOf([], [0]);
      table.adopt(0, viewOf(4, 'X B C', [4, 1, 1]), null);
      expect(states(table)).to.deep.equal({ 0: 'lost' });
    });

    it('lets cells learn again in the view after the last one chosen before this run', () => {
      const table = tableOf([], [0]);
      const view = viewOf(3, 'X B C');
      table.adopt(0, view, null);
      table.noteLast(0, view);
      expect(states(table), 'in that view itself it has promised').to.deep.equal({ 0: 'lost' });
      // Whoever has brought it about: the cell that it was given, and the one that it had.
      const next = nextView(view, replaceOwner(view, [1], SELF));
      table.adopt(0, next, view);
      expect(states(table)).to.deep.equal({ 0: 'learning', 1: 'learning' });
    });

    it('lets cells learn again in any later view, too', () => {
      const table = tableOf([], [0]);
      const view = viewOf(3, 'X B C');
      table.adopt(0, view, null);
      table.noteLast(0, view);
      table.adopt(0, viewOf(6, 'X B D', [1, 1, 6]), null);
      expect(states(table)).to.deep.equal({ 0: 'learning' });
    });

    it('treats all slots without a record as damaged if the extent of the damage is unknown', () => {
      const known = slotRecord(1, viewOf(3, 'X B C'), { cells: { 0: 'holding' } });
      const table = new SlotTable(SELF, [known], { slots: new Set(), isAll: true });
      table.adopt(0, viewOf(3, 'X B C'), null);
      table.adopt(1, viewOf(4, 'X B D', [1, 1, 4]), null);
      expect(states(table, 0)).to.deep.equal({ 0: 'lost' });
      expect(states(table, 1)).to.deep.equal({ 0: 'holding' });
    });

    it('remembers the damage across epochs in which it owned no cell', () => {
      // It may have promised in epoch 5 before the damage, whatever a latecomer says first.
      const table = tableOf([], [0]);
      table.adopt(0, viewOf(3, 'A B C'), null);
      table.adopt(0, viewOf(5, 'X B C', [4, 1, 1]), null);
      expect(states(table)).to.deep.equal({ 0: 'lost' });
    });

    it('remembers the damage for every cell of the slot, also over a restart', () => {
      const first = tableOf([], [0]);
      first.adopt(0, viewOf(3, 'X B C'), null);
      const { records, forgotten } = flushed(first);
      expect(records, 'the damaged record is replaced').to.have.length(1);
      const second = restarted({ records, forgotten });
      second.adopt(0, viewOf(4, 'X X C', [1, 4, 1]), null);
      expect(states(second)).to.deep.equal({ 0: 'lost', 1: 'lost' });
    });

    it('clears the damage of a slot once it adopts a view chosen in this run', () => {
      const table = tableOf([], [0, 7]);
      const view = viewOf(3, 'X B C');
      table.adopt(0, view, null);
      expect([...flushed(table).forgotten.keys()]).to.deep.equal([0, 7]);
      const next = nextView(view, replaceOwner(view, [0], SELF));
      table.noteLast(0, view);
      table.adopt(0, next, view);
      const { records, forgotten } = flushed(table);
      expect([...forgotten.keys()]).to.deep.equal([7]);
      const later = restarted({ records, forgotten });
      later.adopt(0, viewOf(5, 'X X C', [4, 5, 1]), null);
      expect(states(later)).to.deep.equal({ 0: 'learning', 1: 'learning' });
    });

    it('remembers over a restart which view was the last one chosen', () => {
      const table = tableOf([], [0]);
      const view = viewOf(3, 'A B C');
      table.adopt(0, view, null);
      expect(table.noteLast(0, view), 'to be written down first').to.equal(true);
      expect(table.noteLast(0, view)).to.equal(false);
      const later = restarted(flushed(table));
      later.adopt(0, nextView(view, replaceOwner(view, [0], SELF)), view);
      expect(states(later)).to.deep.equal({ 0: 'learning' });
      // Crashed again between the record of the slot and the note that it is known.
      const last = restarted({ ...flushed(table), records: flushed(later).records });
      expect(states(last)).to.deep.equal({ 0: 'learning' });
    });

    it('stores the view that ends the damage, although it owns no cell in it', () => {
      const table = tableOf([], [0]);
      const view = viewOf(3, 'A B C');
      table.adopt(0, view, null);
      table.noteLast(0, view);
      table.adopt(0, viewOf(4, 'A B D', [1, 1, 4]), view);
      const later = restarted(flushed(table));
      // Of this one it may have been an owner, and have promised what is lost.
      later.adopt(0, viewOf(2, 'X B C'), null);
      expect(states(later)).to.deep.equal({});
    });
  });

  it('copies cells with damaged data again, drops retained cells, and keeps its promise', () => {
    const record = slotRecord(0, viewOf(3, 'X B X'), {
      cells: { 0: 'holding', 2: 'learning' },
      promised: ballotOf(4, 'B'),
      retained: { epoch: 2, replicas: [1] },
    });
    const table = tableOf([record]);
    table.relearn(0);
    expect(states(table)).to.deep.equal({ 0: 'relearning', 2: 'learning' });
    expect(table.state(0, 0)).to.equal('learning');
    expect(table.get(0)?.retained).to.equal(null);
    expect(table.get(0)?.promised).to.deep.equal(ballotOf(4, 'B'));
    table.adopt(0, viewOf(4, 'X B D', [1, 1, 4]), null);
    expect(states(table), 'nothing of the next epoch was confirmed').to.deep.equal({
      0: 'learning',
    });
    table.relearn(1); // Of which nothing is known: nothing to do.
    expect(table.get(1)).to.equal(null);
  });

  it('stores its records unchanged, and only once', () => {
    const records: SlotRecord[] = [
      slotRecord(0, viewOf(3, 'X B C'), {
        before: viewOf(2, 'A B C'),
        cells: { 0: 'holding' },
        promised: ballotOf(7, 'B', 2),
        accepted: { ballot: ballotOf(6, 'C'), proposal: TO_D },
        collected: 5,
        raised: 9,
      }),
      slotRecord(2, viewOf(8, 'A B C'), { retained: { epoch: 7, replicas: [0, 2] } }),
      slotRecord(3, viewOf(2, 'X X C'), { cells: { 0: 'learning', 1: 'lost' } }),
    ];
    const table = tableOf(records);
    for (const { slot } of records) table.touch(slot);
    const { records: again, told } = flushed(table);
    expect(again).to.have.deep.members(records);
    expect(told).to.deep.equal([0, 2, 3]);
    expect(flushed(table)).to.deep.equal({ records: [], told: [], forgotten: new Map() });
  });

  it('stores a view only for slots in which it has owned a cell', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    table.adopt(0, viewOf(5, 'A B C', [5, 1, 1]), null);
    table.adopt(1, viewOf(2, 'A B C'), null);
    const { records, told } = flushed(table);
    expect(records.map(({ slot, view }) => [slot, view.epoch])).to.deep.equal([[0, 5]]);
    expect(told).to.deep.equal([0, 1]);
  });

  it('holds all cells of a slot that it founds', () => {
    const table = tableOf([]);
    const view: View = viewOf(1, 'X X X');
    table.found(0, view);
    expect(states(table)).to.deep.equal({ 0: 'holding', 1: 'holding', 2: 'holding' });
    expect(new SlotTable(SELF, flushed(table).records, WHOLE).state(0, 2)).to.equal('active');
  });
});

describe('slot records', () => {
  const good = slotRecord(3, viewOf(3, 'X B C'), { cells: { 0: 'holding' } });

  it('are packed into blocks of adjacent slots, with equal records combined', () => {
    const records = [
      ...Array.from({ length: 100 }, (_, slot) => ({ ...good, slot })),
      { ...good, slot: 100, collected: 7 },
    ];
    const rows = recordsOf(records);
    expect(rows.map(({ key }) => key)).to.deep.equal(['0', '1']);
    expect(rows.map(({ value }) => (value as unknown[]).length)).to.deep.equal([1, 2]);
    const back = rows.flatMap(({ key, value }) => parseBlock(key, structuredClone(value)) ?? []);
    expect(back).to.have.deep.members(records);
  });

  it('parse to null if they are malformed, but may have unknown fields', () => {
    const rows = recordsOf([good]) as unknown as [{ value: [Record<string, unknown>] }];
    const [part] = rows[0].value;
    expect(parseBlock('0', [part])).to.deep.equal([good]);
    expect(parseBlock('0', [{ ...part, more: 'of a later release' }])).to.deep.equal([good]);
    const { view } = good;
    const broken: [string, unknown][] = [
      ['1', [part]],
      ['-1', [part]],
      ['1e0', [part]],
      ['0', null],
      ['0', part],
      ['0', [part, part]],
      ['0', [{ ...part, slots: [[63, 64]] }]],
      ['0', [{ ...part, view: { ...view, epoch: 0 } }]],
      ['0', [{ ...part, view: { ...view, owners: [] } }]],
      ['0', [{ ...part, view: { ...view, since: [1, 1] } }]],
      ['0', [{ ...part, view: { ...view, since: [4, 1, 1] } }]],
      ['0', [{ ...part, cells: [{ replica: 8, state: 'holding' }] }]],
      ['0', [{ ...part, cells: [{ replica: 0, state: 'active' }] }]],
      ['0', [{ ...part, promised: { counter: 0, peer: 'B', incarnation: 1 } }]],
      ['0', [{ ...part, collected: -1 }]],
    ];
    for (const [key, value] of broken) {
      expect(parseBlock(key, value), JSON.stringify([key, value])).to.equal(null);
    }
  });
});
