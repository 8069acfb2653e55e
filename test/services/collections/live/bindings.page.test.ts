import { expect } from 'chai';
import { html, LitElement } from 'lit';
import { createElement, StrictMode, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { computed, createApp, effectScope, h, ref, shallowRef } from 'vue';
import type { Tabring } from '../../../../src/index.ts';
import { useLive as useLiveInReact } from '../../../../src/react/index.ts';
import { serve, type Gateway } from '../../../../src/services/access/gateway/index.ts';
import {
  LiveController,
  type LiveTransaction,
} from '../../../../src/services/collections/index.ts';
import { useClient, useLive, useRing } from '../../../../src/vue/index.ts';
import { join, leaveAll, pair } from '../../../api/rings.ts';
import { until, untilEqual } from '../tasks.ts';
import { fill, open, openRules, type Db } from './planner.ts';

/** The name of a shift's lead. */
async function leadOf(
  { shifts, people }: Db,
  tx: LiveTransaction,
  id: number,
): Promise<string | undefined> {
  const shift = await shifts.in(tx).get(id);
  return shift && (await people.in(tx).get(shift.leadId))?.name;
}

/** A component that shows `leadOf`. */
interface View {
  text(): string | null | undefined;
  select(id: number): void;
  remove(): void;
}

type Read = (tx: LiveTransaction, id: number) => Promise<string | undefined>;

class ShiftLead extends LitElement {
  static override properties = { shift: {} };
  declare shift: number;
  declare ring: Tabring;
  declare read: Read;
  readonly lead = new LiveController(
    this,
    () => this.ring,
    tx => this.read(tx, this.shift),
    () => [this.shift],
    { keepValue: true },
  );

  override render() {
    return html`${this.lead.value}`;
  }
}
customElements.define('shift-lead', ShiftLead);

const VIEWS: Record<string, (ring: Tabring, read: Read) => View> = {
  React(ring, read) {
    const page = document.createElement('main');
    const root = createRoot(page);
    let select: View['select'];
    function Lead() {
      const [id, setId] = useState(0);
      select = setId;
      return useLiveInReact(ring, tx => read(tx, id), [id], { keepValue: true }).value;
    }
    root.render(createElement(StrictMode, null, createElement(Lead)));
    return { text: () => page.textContent, select: id => select(id), remove: () => root.unmount() };
  },
  Lit(ring, read) {
    const element = document.body.appendChild(
      Object.assign(new ShiftLead(), { ring, read, shift: 0 }),
    );
    return {
      text: () => element.shadowRoot?.textContent,
      select: id => (element.shift = id),
      remove: () => element.remove(),
    };
  },
  Vue(ring, read) {
    const [page, id] = [document.createElement('main'), ref(0)];
    const app = createApp({
      setup() {
        const { value: name } = useLive(ref(ring as never), tx => read(tx, id.value), [], {
          keepValue: true,
        });
        return () => h('p', name.value);
      },
    });
    app.mount(page);
    return {
      text: () => page.textContent,
      select: next => (id.value = next),
      remove: () => app.unmount(),
    };
  },
};

describe('the bindings of live', () => {
  afterEach(leaveAll);

  for (const [name, show] of Object.entries(VIEWS)) {
    it(`follow another peer and a dependency, and keep the value meanwhile, in ${name}, until the component is removed`, async () => {
      const [ring, other] = await pair();
      const [db, theirs] = [open(ring), open(other)];
      await fill(theirs, 2);
      let runCount = 0;
      const whileLoading = new Set<unknown>();
      const view: View = show(ring, async (tx, id) => {
        runCount++;
        const name = await leadOf(db, tx, id);
        if (id === 1) whileLoading.add(view.text());
        return name;
      });
      await untilEqual(view.text, 'person 0');
      await theirs.shifts.update(0, { leadId: 2 });
      await untilEqual(view.text, 'person 2');
      view.select(1);
      await untilEqual(view.text, 'person 1');
      expect([...whileLoading]).to.deep.equal(['person 2']);
      view.remove();
      const before = runCount;
      await db.people.update(1, { name: 'Ann' });
      expect(runCount).to.equal(before);
    });
  }

  it('open and close a ring and a client in Vue as their options change', async () => {
    const [scope, network, id] = [effectScope(), ref<string>(), ref({ of: 0 })];
    const [gateway, device] = [shallowRef<Gateway | null>(null), ref('first')];
    const { ring, client, user, status, name } = scope.run(() => {
      const { ring: joined } = useRing(() =>
        network.value ? { network: network.value, store: 'memory' } : null,
      );
      const refs = useClient(() => ({ gateway: gateway.value, device: device.value }));
      const db = computed(() => open(refs.client.value!));
      const read = async (tx: LiveTransaction) =>
        leadOf(await Promise.resolve(db.value), tx, id.value.of);
      const live = useLive(refs.client, read, [id]);
      return {
        ...refs,
        ring: joined,
        name: computed(() => live.value.value ?? (live.error.value as { code?: string })?.code),
      };
    })!;
    expect([ring.value, client.value, status.value]).to.deep.equal([null, null, 'connecting']);
    network.value = (await join()).network;
    await until(() => ring.value !== null);
    const joined = ring.value!;
    await fill(open(joined), 2);
    const served = await serve(joined, { rules: openRules(joined), onError: console.warn });
    await served.create();
    gateway.value = served;
    await untilEqual(() => [status.value, name.value].join(), 'online,denied');
    const first = client.value!;
    await first.accept(await served.invite({ level: 'reader' }));
    await untilEqual(() => [user.value?.level, name.value].join(), 'reader,person 0');
    id.value.of = 1;
    await untilEqual(() => name.value, 'person 1');
    device.value = 'second';
    await untilEqual(
      () => [first.status, user.value?.level, name.value].join(),
      'closed,visitor,denied',
    );
    scope.stop();
    await until(() => joined.status === 'left');
  });
});
