import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { PageTunnels } from '../../../../src/runtime/tunnel/page-tunnels.ts';
import { collection, live, outbox } from '../../../../src/services/collections/index.ts';

/* A shopping list that shows its rows from the vault's log. */

async function open(options: JoinOptions) {
  const ring = await Tabring.join({ ...options, vault: true, localFirst: true });
  const items = collection<{ name: string }>(ring, 'items', { key: 'name', offline: true });
  const list = {
    ring,
    shown: '',
    add: (name: string) => items.insert({ name }),
    flush: () => outbox(ring).flush(),
  };

  live(ring, tx => items.in(tx).where({}).all(), { localFirst: true }).subscribe(({ value }) => {
    list.shown = value?.map(({ name }) => name).join() ?? '';
  });
  firstRows.list = list;
  return list.ring.id;
}

/** As at a server with HTTPS and without ICE servers. The test's server has plain HTTP. */
function takeHeadStart(): void {
  Object.defineProperty(PageTunnels.prototype, 'headStartMs', { value: 0 });
}

type List = {
  readonly ring: Tabring;
  shown: string;
  add(name: string): Promise<unknown>;
  flush(): Promise<unknown>;
};

const firstRows = { open, takeHeadStart, list: null as List | null };

export type FirstRowsPage = typeof firstRows;

Object.assign(window, { firstRows });
