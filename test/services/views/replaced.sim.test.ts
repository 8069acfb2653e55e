// Pages with different functions and the same `version`. Each function is a text, as a bundle has it.
import { expect } from 'chai';
import { runInThisContext } from 'node:vm';
import type { Tabring } from '../../../src/index.ts';
import { collection, type LiveFunction } from '../../../src/services/collections/index.ts';
import { publish, type PublishedRows } from '../../../src/services/views/index.ts';
import { inHome, type Home } from '../../runtime/vault/home.ts';
import { long } from '../../support/scale.ts';
import { errorsOf, read, recordPuts, textOf } from './club.ts';

type Player = { id: string; phone?: string; note?: string; agrees?: boolean; home?: object };

type Page = { readonly text: string; readonly helper?: string; readonly version?: number };

const ALL = 'await players.in(tx).where({}).all()';

const mapping = (map: string): Page => ({
  text: `async tx => ({ players: (${ALL}).map(${map}) })`,
});

const whole: Page = { text: `async tx => ({ players: ${ALL} })` };

const throughHelper = (helper: string): Page => ({ text: `async tx => helper(${ALL})`, helper });

const SECRET = '555 0100';
const ANN: Player = { id: 'Ann', phone: SECRET, home: { town: 'Ely', street: SECRET } };

/** The old page and the new one. */
const CHANGES: Record<string, [Page, Page]> = {
  'a field': [mapping('({ id, phone }) => ({ id, phone })'), mapping('({ id }) => ({ id })')],
  'a field of whole rows': [whole, mapping('({ phone, home, ...row }) => row')],
  'a field under another name': [
    mapping('row => ({ id: row.id, call: row.phone })'),
    mapping('row => ({ id: row.id })'),
  ],
  'a field that it still takes apart': [
    mapping('({ id, phone }) => ({ id, phone })'),
    mapping('({ id, phone }) => ({ id })'),
  ],
  'a field that it makes empty': [
    mapping('({ id, phone }) => ({ id, phone })'),
    mapping('({ id }) => ({ id, phone: null })'),
  ],
  'a field of those who do not agree': [
    mapping('({ id, phone }) => ({ id, phone })'),
    mapping('row => ({ id: row.id, phone: row.agrees ? row.phone : undefined })'),
  ],
  'a nested field': [
    mapping('({ id, home }) => ({ id, home })'),
    mapping('({ id, home }) => ({ id, home: home && { town: home.town } })'),
  ],
  'a collection': [
    { text: `async tx => ({ players: [], phones: ${ALL} })` },
    { text: `async tx => { const phones = ${ALL}; return { players: [] } }` },
  ],
  'a field, in a helper': [
    throughHelper('players => ({ players })'),
    throughHelper('rows => ({ players: rows.map(({ id }) => ({ id })) })'),
  ],
  'a collection, in a helper': [
    throughHelper('phones => ({ players: [], phones })'),
    throughHelper('() => ({ players: [] })'),
  ],
};

function openPage(ring: Tabring, { text, helper, version }: Page) {
  const { codes, onError } = errorsOf();
  const players = collection<Player>(ring, 'players');
  const make = runInThisContext(`(players, helper = ${helper}) => ${text}`) as (
    rows: unknown,
  ) => LiveFunction<PublishedRows>;
  return { players, codes, shown: publish(ring, 'parents', make(players), { version, onError }) };
}

/** One browser opens the page, stores the row, and leaves. */
async function visit(home: Home, page: Page, row: Player, wantsLink = false) {
  const ring = await home.open();
  const { players, codes, shown } = openPage(ring, page);
  await players.put(row);
  const secret = wantsLink ? await shown.link() : '';
  await home.sim.sleep(30_000);
  await home.night(ring);
  return { secret, codes };
}

async function seenAt(home: Home, secret: string) {
  const view = await read(home, secret);
  return {
    rows: await collection<Player>(view, 'players').where({}).all(),
    isOutdated: view.state.isOutdated,
  };
}

describe('a cached old page, without `version`,', () => {
  for (const [name, [old, next]] of Object.entries(CHANGES)) {
    it(
      `does not bring back what the latest function has left out: ${name}`,
      inHome(async home => {
        const puts = recordPuts(home);
        const { secret } = await visit(home, old, ANN, true);
        expect(await textOf(home, secret, puts.splice(0))).to.include(SECRET);

        expect((await visit(home, next, { id: 'Bob' })).codes).to.eql([]);
        expect((await visit(home, old, { ...ANN, id: 'Cat' })).codes).to.eql(['outdated']);
        expect((await seenAt(home, secret)).isOutdated).to.equal(true);

        expect((await visit(home, next, { id: 'Dan' })).codes).to.eql([]);
        expect((await seenAt(home, secret)).isOutdated).to.equal(false);
        expect(await textOf(home, secret, puts)).not.to.include(SECRET);
      }),
    );
  }

  const [withPhones, withoutPhones] = CHANGES['a field']!;

  const UNSEEN: Record<string, [Page, Page]> = {
    'named fields': [withPhones, withoutPhones],
    'whole rows, and then named fields': [whole, withoutPhones],
    'named fields, and then the rest': [withPhones, mapping('({ phone, ...row }) => row')],
  };
  for (const [name, [old, next]] of Object.entries(UNSEEN)) {
    it(
      `does not publish it either if it is older than the link, and no row has had that field: ${name}`,
      inHome(async home => {
        const puts = recordPuts(home);
        await visit(home, old, { id: 'Bob' });
        const { secret } = await visit(home, next, { id: 'Cat' }, true);
        expect((await visit(home, old, { id: 'Ann', phone: SECRET })).codes).to.eql(['outdated']);
        expect(await textOf(home, secret, puts)).not.to.include(SECRET);
      }),
    );
  }

  it(
    'has its edits published by a later page that is open',
    inHome(async home => {
      const old = openPage(await home.open(), withPhones);
      await old.players.put(ANN);
      const secret = await old.shown.link();
      openPage(await home.open(), withoutPhones);
      await home.sim.sleep(30_000);

      await old.players.put({ ...ANN, id: 'Cat' });
      await home.sim.sleep(30_000);
      expect(await seenAt(home, secret)).to.eql({
        rows: [{ id: 'Ann' }, { id: 'Cat' }],
        isOutdated: false,
      });
      expect(old.shown.error?.message).to.include('leaves players.phone out');
    }),
  );

  const returns: Record<string, Page> = {
    'a new function': mapping('row => ({ id: row.id, phone: row.phone })'),
    'the old function with a higher version': { ...withPhones, version: 1 },
  };
  for (const [name, page] of Object.entries(returns)) {
    it(
      `is not confused with ${name}, which shows the field again`,
      inHome(async home => {
        const { secret } = await visit(home, withPhones, ANN, true);
        await visit(home, withoutPhones, ANN);
        expect((await visit(home, page, ANN)).codes).to.eql([]);
        expect((await seenAt(home, secret)).rows).to.eql([{ id: 'Ann', phone: SECRET }]);
      }),
    );
  }
});

describe('two bundles of one function both keep publishing', () => {
  const BUNDLES: Record<string, [Page, Page]> = {
    'whole rows': [
      whole,
      { text: 'async t=>{let e=await players.in(t).where({}).all();return{players:e}}' },
    ],
    'a variable with the name of a field': [
      mapping('note => ({ ...note }) /* .phone */'),
      mapping('e=>({...e})'),
    ],
    'a spread that one bundler has rewritten': [
      mapping('row => ({ ...row })'),
      mapping('e=>Object.assign({},e)'),
    ],
    'named fields': [
      mapping('({ id, note, phone }) => ({ id, note, phone })'),
      mapping('({id:e,note:t,phone:n})=>({id:e,note:t,phone:n})'),
    ],
    'a field that depends on the row': [
      mapping('({ id, note, phone, agrees }) => ({ id, note, phone: agrees ? phone : undefined })'),
      mapping('({id:e,note:t,phone:n,agrees:r})=>({id:e,note:t,phone:r?n:void 0})'),
    ],
  };
  // Fields come and go, and each first appears in a visit of the earlier bundle.
  const ROWS: Player[] = [
    { id: 'Ann' },
    { id: 'Ann', phone: SECRET },
    { id: 'Ann', note: 'late', phone: SECRET, agrees: true },
    { id: 'Ann' },
    { id: 'Ann', note: 'early', phone: SECRET, agrees: true },
  ];

  // The cases with a variable and with a field that depends on the row are harder forms of these.
  const PLAIN = new Set(['whole rows', 'named fields']);

  for (const [name, bundles] of Object.entries(BUNDLES)) {
    const declare = PLAIN.has(name) ? long(it) : it;
    declare(
      name,
      inHome(async home => {
        let secret = '';
        for (const [at, row] of ROWS.entries()) {
          const visited = await visit(home, bundles[at % 2]!, row, at === 0);
          secret ||= visited.secret;
          const { rows, isOutdated } = await seenAt(home, secret);
          expect([visited.codes, isOutdated, rows[0]?.note], `visit ${at}`).to.eql([
            [],
            false,
            row.note,
          ]);
        }
      }),
    );
  }
});
