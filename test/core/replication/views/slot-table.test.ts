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
  it('tells which of its records carry promises, and which are only tidied up', () => {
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

  it('lets a cell continue that was its peer’s all along, however long it slept', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    expect(table.adopt(0, viewOf(9, 'X D E', [1, 5, 7]), null)).to.equal(true);
    expect(states(table)).to.deep.equal({ 0: 'holding' });
    expect(table.state(0, 0)).to.equal('active');
  });

  it('has a cell learn again that was another’s in between', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    table.adopt(0, viewOf(9, 'X B C', [7, 1, 1]), null);
    expect(states(table)).to.deep.equal({ 0: 'learning' });
    expect(table.state(0, 0)).to.equal('learning');
  });

  it('has a cell that was never filled learn on, whoever named it', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'learning' } })]);
    table.adopt(0, viewOf(4, 'X B D', [1, 1, 4]), null);
    expect(states(table)).to.deep.equal({ 0: 'learning' });
  });

  it('has a second cell of a slot learn, though the first holds', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    table.adopt(0, viewOf(4, 'X X C', [1, 4, 1]), null);
    expect(states(table)).to.deep.equal({ 0: 'holding', 1: 'learning' });
  });

  it('never goes back, and takes no view of another life of the network', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    expect(table.adopt(0, viewOf(2, 'A B C'), null)).to.equal(false);
    expect(table.adopt(0, viewOf(3, 'A B C'), null)).to.equal(false);
    const elsewhere = { ...viewOf(8, 'A B C'), lineage: { foundedAtMs: 5, id: 'Z' as PeerId } };
    expect(table.adopt(0, elsewhere, null)).to.equal(false);
    expect(table.view(0)?.epoch).to.equal(3);
  });

  it('forgets what was promised in an epoch when that is over, and not before', () => {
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

  it('keeps what it held for the owners of the next epoch, and of no later one', () => {
    const record = slotRecord(0, viewOf(3, 'X X C'), { cells: { 0: 'holding', 1: 'holding' } });
    const next = tableOf([record]);
    next.adopt(0, viewOf(4, 'X D C', [1, 4, 1]), null);
    expect(next.get(0)?.retained).to.deep.equal({ epoch: 3, replicas: [1] });
    const later = tableOf([record]);
    later.adopt(0, viewOf(5, 'X D C', [1, 4, 1]), null);
    expect(later.get(0)?.retained).to.equal(null);
  });

  describe('with damaged records', () => {
    it('gives a cell no vote whose promises are lost', () => {
      const table = tableOf([], [0]);
      table.adopt(0, viewOf(3, 'X B C'), null);
      expect(states(table)).to.deep.equal({ 0: 'lost' });
      table.adopt(0, viewOf(4, 'X B D', [1, 1, 4]), null);
      expect(states(table), 'in the next epoch, still').to.deep.equal({ 0: 'lost' });
    });

    it('believes nobody else that such a cell is new', () => {
      const table = tableOf([], [0]);
      table.adopt(0, viewOf(4, 'X B C', [4, 1, 1]), null);
      expect(states(table)).to.deep.equal({ 0: 'lost' });
    });

    it('gives all of it back with a view that none came after before this run', () => {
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

    it('gives it back with any later view, too', () => {
      const table = tableOf([], [0]);
      const view = viewOf(3, 'X B C');
      table.adopt(0, view, null);
      table.noteLast(0, view);
      table.adopt(0, viewOf(6, 'X B D', [1, 1, 6]), null);
      expect(states(table)).to.deep.equal({ 0: 'learning' });
    });

    it('takes all slots for lost that it has no record of when nobody knows which were damaged', () => {
      const known = slotRecord(1, viewOf(3, 'X B C'), { cells: { 0: 'holding' } });
      const table = new SlotTable(SELF, [known], { slots: new Set(), isAll: true });
      table.adopt(0, viewOf(3, 'X B C'), null);
      table.adopt(1, viewOf(4, 'X B D', [1, 1, 4]), null);
      expect(states(table, 0)).to.deep.equal({ 0: 'lost' });
      expect(states(table, 1)).to.deep.equal({ 0: 'holding' });
    });

    it('remembers it across epochs in which it owned nothing, as far as it was told', () => {
      // It may have promised in epoch 5 before the damage, whatever a latecomer says first.
      const table = tableOf([], [0]);
      table.adopt(0, viewOf(3, 'A B C'), null);
      table.adopt(0, viewOf(5, 'X B C', [4, 1, 1]), null);
      expect(states(table)).to.deep.equal({ 0: 'lost' });
    });

    it('remembers it of every cell of the slot, across restarts too', () => {
      const first = tableOf([], [0]);
      first.adopt(0, viewOf(3, 'X B C'), null);
      const { records, forgotten } = flushed(first);
      expect(records, 'the damaged record is replaced').to.have.length(1);
      const second = restarted({ records, forgotten });
      second.adopt(0, viewOf(4, 'X X C', [1, 4, 1]), null);
      expect(states(second)).to.deep.equal({ 0: 'lost', 1: 'lost' });
    });

    it('remembers nothing of it once it knows a view that is after all that', () => {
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

    it('knows after a crash which view none had come after', () => {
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

    it('keeps the view that it is sure of, though it owns nothing in it', () => {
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

  it('fills cells anew whose data is damaged, and serves no copies of it', () => {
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

  it('comes back from its records as it was', () => {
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

  it('writes nothing of slots that it never had a part in, and the end of those it had', () => {
    const table = tableOf([slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } })]);
    table.adopt(0, viewOf(5, 'A B C', [5, 1, 1]), null);
    table.adopt(1, viewOf(2, 'A B C'), null);
    const { records, told } = flushed(table);
    expect(records.map(({ slot, view }) => [slot, view.epoch])).to.deep.equal([[0, 5]]);
    expect(told).to.deep.equal([0, 1]);
  });

  it('founds a slot that its peer holds whole', () => {
    const table = tableOf([]);
    const view: View = viewOf(1, 'X X X');
    table.found(0, view);
    expect(states(table)).to.deep.equal({ 0: 'holding', 1: 'holding', 2: 'holding' });
    expect(new SlotTable(SELF, flushed(table).records, WHOLE).state(0, 2)).to.equal('active');
  });
});

describe('slot records', () => {
  const good = slotRecord(3, viewOf(3, 'X B C'), { cells: { 0: 'holding' } });

  it('are packed by blocks of neighbours, those that are alike together', () => {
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

  it('are none when no peer of ours wrote them', () => {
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
