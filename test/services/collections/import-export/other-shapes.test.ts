import { expect } from 'chai';
import * as v from 'valibot';
import { collection, exportFile, importFile } from '../../../../src/services/collections/index.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf } from '../tasks.ts';

const shiftsOf = () =>
  collection(new MemoryStore(), 'shifts', {
    row: v.object({ id: v.string(), start: v.string(), places: v.number(), pay: v.number() }),
  });

const TABLE =
  'Task;Day;Time;Places;Euros\nBar;24.07.2027;18:00;3;1.250,50\n007;25.07.2027;9:30;2;8';

describe('importFile with map', () => {
  it('makes one field of several columns, and converts the cells that it passes on', async () => {
    const shifts = shiftsOf();
    await importFile(shifts, TABLE, {
      fields: { Day: 'date', Time: 'time' },
      map: ({ Task, Day, Time, Euros, ...others }) => ({
        ...others,
        id: Task,
        start: `${Day}T${Time}`,
        pay: Euros,
      }),
    });
    expect(await shifts.where({}).all()).to.deep.equal([
      { id: '007', start: '2027-07-25T09:30', places: 2, pay: 8 },
      { id: 'Bar', start: '2027-07-24T18:00', places: 3, pay: 1250.5 },
    ]);
  });

  it('gets the values of JSON as they are', async () => {
    const shifts = shiftsOf();
    await importFile(shifts, '{"people":["ann","bob"]}', {
      map: async ({ people }, line) => ({
        id: `${line}`,
        start: '',
        places: people.length,
        pay: 0,
      }),
    });
    expect(await shifts.get('1')).to.include({ places: 2 });
  });

  it('names the line of a bad cell, of an error, and of a row that is not valid', async () => {
    const shifts = shiftsOf();
    const row = (id: string) => ({ id, start: '', places: 1, pay: 0 });
    const cases = [
      [{ fields: { Task: 'date' }, map: () => row('a') }, 'line 2: “Bar” in Task must be of type'],
      [
        { map: (_: unknown, line: number) => (line < 3 ? row('a') : expect.fail('no')) },
        'line 3: no',
      ],
      [{ map: () => ({ ...row('a'), places: 'many' }) }, 'line 2: '],
      [{ map: () => null as never }, 'line 2: map must return an object'],
    ] as const;
    for (const [options, text] of cases) {
      expect(await importFile(shifts, TABLE, options).catch(String)).to.include(text);
    }
    expect(await shifts.where({}).count()).to.equal(0);
  });
});

describe('exportFile of an array', () => {
  const rows = [
    { name: '=Ann', shift: 'Bar; late', note: undefined },
    { name: 'Bob', hours: 1.5, at: new Date(0) },
  ];

  it('writes the rows in their order, with a column for each field', async () => {
    const table = await exportFile(rows, { format: 'csv', separator: ';' });
    expect((await table.text()).split('\r\n')).to.deep.equal([
      'name;shift;hours;at',
      `'=Ann;"Bar; late";;`,
      'Bob;;1,5;1970-01-01T00:00:00.000Z',
      '',
    ]);
    const lines = await exportFile(rows.slice(0, 1), { format: 'jsonl' });
    expect(await lines.text()).to.equal('{"name":"=Ann","shift":"Bar; late"}\n');
  });

  it('refuses what no file can hold', async () => {
    const cycle: Record<string, unknown> = {};
    cycle['self'] = cycle;
    for (const row of [null, 'Ann', cycle, { set: new Set() }, { run: () => {} }]) {
      expect(await codeOf(exportFile([row as object], { format: 'csv' }))).to.equal(
        'invalid-argument',
      );
    }
  });
});
