import { expect } from 'chai';
import { html, LitElement } from 'lit';
import { createElement, StrictMode, useEffect, useState, type ReactNode } from 'react';
import { createRoot, type Root } from 'react-dom/client';
import { Tabring } from '../../../../src/index.ts';
import {
  ObjectController,
  objects,
  refTo,
  RingObject,
  type Remote,
  type Space,
} from '../../../../src/services/objects/index.ts';
import { useObject } from '../../../../src/react/index.ts';
import { until } from '../../collections/tasks.ts';

class Counter extends RingObject<{ count: number }> {
  static type = 'counter';
  static create = () => ({ count: 0 });

  add(amount: number): void {
    this.state.count += amount;
    this.emit(amount);
  }
}

let space: Space;
/** The watches that have begun and not ended. */
let watchCount = 0;

function withSpace(): void {
  beforeEach(async () => {
    const ring = await Tabring.join({ network: `views-${crypto.randomUUID()}`, store: 'memory' });
    space = objects(ring, { classes: [Counter] });
    watchCount = 0;
    const watch = space.watch.bind(space);
    space.watch = (target, watcher) => {
      const stop = watch(target, watcher);
      watchCount += 1;
      return () => {
        watchCount -= 1;
        stop();
      };
    };
  });
  afterEach(() => space.ring.leave());
}

const shows = (node: Node, text: string): Promise<void> =>
  until(
    () => node.textContent === text,
    () => `not “${text}” but “${node.textContent}”`,
  );

describe('useObject in StrictMode', () => {
  let root: Root;
  let page: HTMLElement;

  function show(component: () => ReactNode): void {
    page = document.body.appendChild(document.createElement('main'));
    root = createRoot(page);
    root.render(createElement(StrictMode, null, createElement(component)));
  }

  afterEach(() => {
    root.unmount();
    page.remove();
  });
  withSpace();

  it('follows a ref that is created on each render, and never shows the state of another', async () => {
    await space.get(Counter, 'b').add(7);
    let setName: (name: string | null) => void = () => {};
    const drawn: string[] = [];
    let mountCount = 0;
    show(() => {
      useEffect(() => void (mountCount += 1), []);
      const [name, set] = useState<string | null>('a');
      setName = set;
      const { state, view, fault } = useObject(space, name === null ? null : refTo(Counter, name));
      drawn.push(`${name} ${state?.count}`);
      return `${name} ${state?.count} ${view?.host === space.ring.id} ${fault}`;
    });
    await shows(page, 'a 0 false ok');
    expect(mountCount, 'StrictMode needs the development build of React').to.equal(2);
    await space.get(Counter, 'a').add(1);
    await shows(page, 'a 1 true ok');
    setName('b');
    await shows(page, 'b 7 true ok');
    expect(watchCount).to.equal(1);
    expect(drawn).not.to.include('b 1');
    expect(drawn.length).to.be.below(60);
    setName(null);
    await shows(page, 'null undefined false undefined');
    await until(
      () => watchCount === 0,
      () => `${watchCount} watches are left`,
    );
  });

  it('gives each event once to the latest callback, and reports a deletion', async () => {
    const counter = space.take(Counter, await space.ticket(space.get(Counter, 'a')));
    show(() => {
      const [events, setEvents] = useState<unknown[]>([]);
      const { fault } = useObject(space, counter, { onEvent: one => setEvents([...events, one]) });
      return `${events.join()} ${fault}`;
    });
    await shows(page, ' ok');
    await counter.add(1);
    await shows(page, '1 ok');
    await counter.add(2);
    await shows(page, '1,2 ok');
    await space.delete(counter);
    await shows(page, '1,2 deleted');
  });

  it('has a proxy that can be awaited, logged, kept in state and passed as a property', async () => {
    function Button({ counter }: { readonly counter: Remote<Counter> }): ReactNode {
      const { object, state } = useObject(space, counter);
      const onClick = (): void => void object?.add(1);
      return createElement('button', { onClick }, `${state?.count} ${object === counter}`);
    }
    const load = async (): Promise<Remote<Counter>> => space.get(Counter, 'a');
    show(() => {
      const [counter, setCounter] = useState<Remote<Counter> | null>(null);
      useEffect(() => void load().then(setCounter), []);
      return counter && createElement(Button, { counter });
    });
    await shows(page, '0 true');
    // Lists the properties, as a console does.
    console.groupCollapsed(await load(), { ...(await load()) });
    console.groupEnd();
    expect((await space.inspect(await load())).exists).to.equal(false);
    page.querySelector('button')?.click();
    await shows(page, '1 true');
  });

  it('waits for a space, and survives the end of the ring', async () => {
    let setSpace: (given: Space) => void = () => {};
    let redraw: (name: string) => void = () => {};
    show(() => {
      const [given, set] = useState<Space | null>(null);
      const [name, setName] = useState('a');
      [setSpace, redraw] = [set, setName];
      const { state, fault } = useObject(given, refTo(Counter, name));
      return `${name} ${state?.count} ${fault}`;
    });
    await shows(page, 'a undefined undefined');
    setSpace(space);
    await shows(page, 'a 0 ok');
    await space.ring.leave();
    await shows(page, 'a 0 unreachable');
    redraw('b');
    await shows(page, 'b undefined unreachable');
  });
});

class CounterView extends LitElement {
  static override properties = { name: {} };
  declare name: string | undefined;
  readonly events: unknown[] = [];
  readonly counter = new ObjectController(
    this,
    () => ({ space, target: this.name === undefined ? null : refTo(Counter, this.name) }),
    { onEvent: event => this.events.push(event) },
  );

  override render() {
    return html`${`${this.counter.state?.count} ${this.counter.fault}`}`;
  }
}
customElements.define('counter-view', CounterView);

describe('ObjectController', () => {
  withSpace();

  it('follows the chosen object only while its element is in the page', async () => {
    await space.get(Counter, 'b').add(7);
    const view = document.body.appendChild(new CounterView());
    await view.updateComplete;
    const root = view.shadowRoot!;
    expect([root.textContent, view.counter.object]).to.deep.equal(['undefined undefined', null]);
    view.name = 'a';
    await shows(root, '0 ok');
    await view.counter.object?.add(1);
    await shows(root, '1 ok');
    expect(view.events).to.deep.equal([1]);

    view.name = 'b';
    await view.updateComplete;
    expect(root.textContent).not.to.equal('1 ok');
    await shows(root, '7 ok');
    expect(watchCount).to.equal(1);

    view.remove();
    view.name = 'a';
    await view.updateComplete;
    expect(watchCount).to.equal(0);
    await space.get(Counter, 'a').add(1);
    document.body.append(view);
    await shows(root, '2 ok');
    view.remove();
  });
});
