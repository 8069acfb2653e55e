import { expect } from 'chai';
import { Activity, createElement, StrictMode, useEffect, type ReactNode } from 'react';
import { createRoot, type Root } from 'react-dom/client';
import { createApp, effectScope, h, KeepAlive, nextTick, ref } from 'vue';
import { Tabring, TabringError, type JoinOptions } from '../../src/index.ts';
import {
  useFiles,
  useLive,
  useObject,
  useOutbox,
  useQueue,
  useRing,
  useRows,
  useSearch,
} from '../../src/react/index.ts';
import { useResource } from '../../src/react/use-resource.ts';
import type { Gateway } from '../../src/services/access/gateway/index.ts';
import { collection, live, Live } from '../../src/services/collections/index.ts';
import type { Files } from '../../src/services/files/index.ts';
import { objects, refTo, RingObject } from '../../src/services/objects/index.ts';
import * as vue from '../../src/vue/index.ts';
import { join, leaveAll } from '../api/rings.ts';
import { until, untilEqual } from '../services/collections/tasks.ts';
import { Stubs } from '../support/stubs.ts';

type Bill = { id: string; title: string };

class Diary extends RingObject<{ text: string }> {
  static type = 'diary';
  static create(): { text: string } {
    return { text: 'dear' };
  }
}

describe('hooks whose ring ends', function () {
  this.timeout(30_000);
  let root: Root;
  let page: HTMLElement;
  let options: JoinOptions & { network: string };

  const show = (node: ReactNode): void => root.render(createElement(StrictMode, null, node));
  const isShown = (text: string) => untilEqual(() => page.textContent, text);
  const inActivity = (mode: 'visible' | 'hidden', children: ReactNode): ReactNode =>
    createElement(Activity, { mode, children });

  /** The status of its ring, or the code of its error. */
  function Status(): string {
    const { ring, error } = useRing(options);
    return `${ring ? 'ring' : 'none'} ${error?.code ?? ''}`;
  }

  beforeEach(() => {
    options = { network: `ended-${crypto.randomUUID()}`, store: 'memory' };
    page = document.body.appendChild(document.createElement('main'));
    root = createRoot(page);
  });
  afterEach(() => {
    root.unmount();
    page.remove();
    return leaveAll();
  });

  it('drop what Ann saw when she logs out, also with a ring that the page has joined itself', async () => {
    const ring = await join(options);
    const bills = collection<Bill>(ring, 'bills', { offline: true, search: ['title'] });
    await bills.insert({ id: 'a', title: 'Dentist' });
    const space = objects(ring, { classes: [Diary] });
    function Bills(): string {
      const list = useRows(bills.where({}));
      const found = useSearch(bills, 'dentist');
      const title = useLive(ring, async tx => (await bills.in(tx).get('a'))?.title);
      const files = useFiles(ring);
      const diary = useObject(space, refTo(Diary, 'ann'));
      const data = [list.rows[0]?.title, found.rows[0]?.title, title.value, diary.state?.text];
      const services = [files.value && 'files', useQueue(ring, 'jobs') && 'queue'];
      const codes = [list, found, title, files, useOutbox(ring)].map(({ error }) => error?.code);
      return [...data, ...services, ...codes].filter(Boolean).join(' ');
    }
    show(createElement(Bills));
    await isShown('Dentist Dentist Dentist dear files queue');

    await Tabring.forget({ network: options.network, force: true });
    const errors = 'forgotten forgotten forgotten forgotten forgotten';
    await isShown(errors);

    // Another route has the same collection, whose copy is still in memory.
    show([createElement(Bills, { key: 'next' }), '.']);
    await isShown(`${errors}.`);
  });

  it('keep a route that was hidden during the logout out, and let a new login in', async () => {
    const route = createElement(Status);
    show(inActivity('visible', route));
    await isShown('ring ');
    show(inActivity('hidden', route));
    await isShown('');

    await Tabring.forget({ network: options.network });
    show(inActivity('visible', route));
    await isShown('none forgotten');

    show(createElement(Status, { key: 'login' }));
    await isShown('ring ');
  });

  it('give the effects of a route that returns from <Activity> only an open ring and open files', async () => {
    const rings: Tabring[] = [];
    const statuses = new Set<string>();
    const handles: Files[] = [];
    function Route(): string {
      const { ring } = useRing(options);
      const { value: files } = useFiles(ring);
      useEffect(() => {
        if (!ring) return;
        rings.push(ring);
        statuses.add(ring.status);
      }, [ring]);
      useEffect(() => {
        if (files) handles.push(files);
      }, [files]);
      return files ? 'open' : 'opening';
    }
    const route = createElement(Route);
    show(inActivity('visible', route));
    await until(() => handles.length > 0);
    show(inActivity('hidden', route));
    await until(() => rings[0]!.status === 'left');

    const [closed] = handles.splice(0);
    show(inActivity('visible', route));
    await until(() => handles.length > 0);
    expect([...statuses]).not.to.include('left');
    expect(handles).not.to.include(closed);
  });

  it('give Vue an open ring after <KeepAlive>, and an error once the page has closed it', async () => {
    let refs: vue.RingRefs | undefined;
    const Route = {
      setup() {
        refs = vue.useRing(options);
        return () => 'route';
      },
    };
    const Other = { render: () => 'other' };
    const isHidden = ref(false);
    const app = createApp(() => h(KeepAlive, null, () => h(isHidden.value ? Other : Route)));
    app.mount(document.createElement('div'));
    await until(() => refs!.ring.value !== null);
    const ring = refs!.ring.value!;
    for (const value of [true, false]) {
      isHidden.value = value;
      await nextTick();
    }
    await refs!.ring.value!.put('likes', 7);

    isHidden.value = true;
    await ring.close();
    isHidden.value = false;
    await nextTick();
    expect([refs!.ring.value, refs!.error.value?.code]).to.deep.equal([null, 'left']);
    app.unmount();
  });

  it('keep Vue out after a logout, although its options are computed again', async () => {
    const label = ref('Ann');
    const scope = effectScope();
    const { ring, error } = scope.run(() =>
      vue.useRing(() => ({ ...options, label: label.value })),
    )!;
    await until(() => ring.value !== null);
    await Tabring.forget({ network: options.network });
    expect([ring.value, error.value?.code]).to.deep.equal([null, 'forgotten']);

    label.value = 'Nobody';
    await nextTick();
    await until(() => ring.value !== null || error.value !== null);
    expect([ring.value, error.value?.code]).to.deep.equal([null, 'forgotten']);
    scope.stop();
  });

  it('name the obstacle for as long as their join waits', async () => {
    const stubs = new Stubs();
    const realJoin = Tabring.join.bind(Tabring);
    const returned = Promise.withResolvers<void>();
    stubs.replace(Tabring, 'join', async (given?: JoinOptions) => {
      given?.onObstacle?.(new TabringError('data-away', 'nobody with the data is online'));
      await returned.promise;
      return realJoin(given);
    });

    function Waiting(): string {
      const { ring, obstacle } = useRing(options);
      return `${ring ? 'ring' : 'none'} ${obstacle?.code}`;
    }

    const scope = effectScope();
    try {
      show(createElement(Waiting));
      const { ring, obstacle } = scope.run(() => vue.useRing(options))!;
      await isShown('none data-away');
      await untilEqual(() => obstacle.value?.code, 'data-away');

      returned.resolve();
      await isShown('ring undefined');
      await until(() => ring.value !== null);
      expect(obstacle.value).to.equal(undefined);
    } finally {
      scope.stop();
      stubs.restore();
    }
  });

  it('let a live function wait while there is no ring', () => {
    const states: unknown[] = [];
    const stop = live(null, () => expect.fail('it has run')).subscribe(state => states.push(state));
    stop();
    expect(states).to.deep.equal([Live.LOADING]);
  });

  it('open a service that has failed in a tunnel when the connection returns', async () => {
    let isOnline = false;
    const connect = async () => {
      if (!isOnline) throw new TabringError('unreachable', 'a file cannot be loaded');
      return { on: () => () => {}, close: () => {} };
    };
    function Service(): string {
      const { value, error } = useResource(null, connect, []);
      return `${value ? 'open' : ''}${error?.code ?? ''}`;
    }
    const scope = effectScope();
    const gateway = { connect } as unknown as Gateway;
    const { client, error } = scope.run(() => vue.useClient({ gateway }))!;
    show(createElement(Service));
    await isShown('unreachable');
    expect(error.value?.code).to.equal('unreachable');

    isOnline = true;
    dispatchEvent(new Event('online'));
    await isShown('open');
    await until(() => client.value !== null);
    expect(error.value).to.equal(null);
    scope.stop();
  });
});
