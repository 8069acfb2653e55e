import { html, LitElement } from 'lit';
import { createElement, StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { createApp, h } from 'vue';
import type { Tabring } from '../../../src/index.ts';
import { useLive, useRow, useRows } from '../../../src/react/index.ts';
import { LiveController, RowsController } from '../../../src/services/collections/index.ts';
import { testNetwork, type TestNetwork } from '../../../src/testing/page/index.ts';
import { useLive as useLiveInVue } from '../../../src/vue/index.ts';
import { fill, open, type Db } from './live/planner.ts';
import { untilEqual } from './tasks.ts';

const OPTIONS = { network: 'planner', role: 'member' } as const;
const LOCAL_FIRST = { localFirst: true } as const;

const textOf = (count: number | undefined, isLocal = false): string =>
  `${count}${isLocal ? '?' : '!'}`;

class KnownShifts extends LitElement {
  declare ring: Tabring;
  declare db: Db;
  readonly list = new RowsController(this, () => this.db.shifts.where({}), LOCAL_FIRST);
  readonly board = new LiveController(
    this,
    () => this.ring,
    tx => this.db.board(tx),
    undefined,
    LOCAL_FIRST,
  );

  override render() {
    const [list, board] = [this.list.state, this.board.state];
    return html`${textOf(list.rows.length, list.isLocal) + textOf(board.value?.length, board.isLocal)}`;
  }
}
customElements.define('known-shifts', KnownShifts);

describe('localFirst in components', () => {
  let net: TestNetwork;
  const removals: (() => void)[] = [];

  afterEach(() => {
    for (const remove of removals.splice(0)) remove();
    return net.close();
  });

  /** Returns a function that reads the text of the three components. */
  function mount(ring: Tabring): () => string {
    const db = open(ring);
    const [inReact, inVue] = [document.createElement('p'), document.createElement('p')];
    function Shifts() {
      const list = useRows(db.shifts.where({}), LOCAL_FIRST);
      const one = useRow(db.shifts, 1, LOCAL_FIRST);
      const board = useLive(ring, db.board, [], LOCAL_FIRST);
      return [
        textOf(list.rows.length, list.isLocal),
        textOf(one.row?.leadId, one.isLocal),
        textOf(board.value?.length, board.isLocal),
      ];
    }
    const root = createRoot(inReact);
    root.render(createElement(StrictMode, null, createElement(Shifts)));
    const app = createApp({
      setup() {
        const { value: board, isLocal } = useLiveInVue(ring, db.board, [], LOCAL_FIRST);
        return () => h('span', textOf(board.value?.length, isLocal.value));
      },
    });
    app.mount(inVue);
    const element = document.body.appendChild(Object.assign(new KnownShifts(), { ring, db }));
    removals.push(
      () => root.unmount(),
      () => app.unmount(),
      () => element.remove(),
    );
    return () =>
      `React ${inReact.textContent} Vue ${inVue.textContent} Lit ${element.shadowRoot?.textContent}`;
  }

  it('shows the last known rows after a reload without a majority, and then the confirmed ones', async function () {
    this.timeout(60_000);
    net = await testNetwork();
    const [ann, bob] = [await net.person(), await net.person()];
    const anns = open(await ann.join(OPTIONS));
    await bob.join(OPTIONS);
    await net.settled();
    await fill(anns, 3);
    await net.settled();
    await bob.crash();
    await bob.offline();
    await net.settled();
    await anns.shifts.delete(0);

    const text = mount(await bob.join(OPTIONS));
    await untilEqual(text, 'React 3?1?3? Vue 3? Lit 3?3?');
    await bob.online();
    await net.settled();
    await untilEqual(text, 'React 2!1!2! Vue 2! Lit 2!2!');
  });
});
