import { expect } from 'chai';
import type { LitElement } from 'lit';
import { createElement } from 'react';
import { hydrateRoot } from 'react-dom/client';
import { renderToString } from 'react-dom/server';
import { RingStatusElement, RingStore, RingView, TabRing } from '../../src/elements/index.ts';
import { RingWatch } from '../../src/services/streams/elements/index.ts';
import { FakeRing } from './fake-ring.ts';
import { all, one, Playground, press, until, update } from './helpers.ts';

describe('<tab-ring> in a site', () => {
  const page = new Playground();

  it('gives its children the styles that a <div> gives them', async () => {
    page.box.innerHTML = `<style>#site * { box-sizing: inherit }</style>
      <div id="site" style="color: #eee; --_surface: red; --tabring-ink: blue">
        <div><p>text</p></div><tab-ring defer><p>text</p></tab-ring>
      </div>`;
    await page.box.querySelector('tab-ring')!.updateComplete;
    const [plain, wrapped] = Array.from(page.box.querySelectorAll('p'), child => {
      const style = getComputedStyle(child);
      return [...style, '--_surface'].map(name => `${name}: ${style.getPropertyValue(name)}`);
    });
    expect(wrapped).to.deep.equal(plain);
  });

  it('has the props of a server-rendered page after hydration', async () => {
    const props = {
      ringRole: 'guest',
      replicationDegree: 3,
      localLinks: 'never',
      onMajorityLoss: 'continue',
      continueAfterMs: 5,
      timeoutMs: 7,
      mayFound: true,
      mayContinue: true,
      vault: true,
      localFirst: true,
      confirmClose: true,
      defer: true,
    };
    const watchProps = { latencyMs: 300, uploadKbps: 0 };
    const tree = createElement('tab-ring', props, createElement('ring-watch', watchProps));
    page.box.innerHTML = renderToString(tree);
    const errors: unknown[] = [];
    let root!: ReturnType<typeof hydrateRoot>;
    await new Promise(ref => {
      const hydrated = createElement('tab-ring', { ...props, ref }, tree.props.children);
      root = hydrateRoot(page.box, hydrated, { onRecoverableError: error => errors.push(error) });
    });
    expect(page.box.firstChild).to.be.instanceOf(TabRing).and.include(props);
    expect(page.box.querySelector('ring-watch'))
      .to.be.instanceOf(RingWatch)
      .and.include(watchProps);
    expect(errors).to.deep.equal([]);
    root.unmount();
  });
});

for (const kind of ['frame', 'popup']) {
  describe(`the elements in a ${kind}`, () => {
    const page = new Playground();
    let view: Window;

    beforeEach(() => {
      view = kind === 'popup' ? open()! : page.add(document.createElement('iframe')).contentWindow!;
    });
    afterEach(() => view.close());

    const show = <T extends LitElement>(element: T, properties: Partial<T> = {}): Promise<T> =>
      update(view.document.body.appendChild(element), properties);
    const weightOf = (element: RingStatusElement): string =>
      getComputedStyle(one(element, '.status')).fontWeight;

    it('have their styles, also after moving there and back', async () => {
      expect(weightOf(await show(new RingStatusElement()))).to.equal('600');
      const moved = await page.show(new RingStatusElement());
      expect(weightOf(await show(moved))).to.equal('600');
      expect(weightOf(await page.show(moved))).to.equal('600');
    });

    it('give up the ring when that document ends', async () => {
      const ring = new FakeRing();
      const holder = Object.assign(new TabRing(), { joinRing: async () => ring.asTabring });
      await (
        await show(Object.assign(holder, { network: `ending ${kind}` }))
      ).ready;
      if (view.frameElement) view.frameElement.remove();
      else view.close();
      await until(() => ring.calls.includes('close'), 'the end of the ring');
      expect(holder.ring).to.equal(undefined);
    });

    it('get the ring of a <tab-ring>, fit their width and follow the keyboard', async () => {
      const ring = new FakeRing();
      const holder = Object.assign(new TabRing(), { joinRing: async () => ring.asTabring });
      const [drawing, store] = [new RingView(), new RingStore()];
      drawing.style.width = '250px';
      holder.append(drawing, store);
      await (
        await show(Object.assign(holder, { network: kind }))
      ).ready;
      await until(() => one(drawing, 'svg.ring').getAttribute('width') === '250', 'its width');
      const selected: unknown[] = [];
      drawing.addEventListener('peerselect', ({ peer }) => selected.push(peer?.peer));
      const option = all(drawing, '[role=option]')[1]!;
      option.dispatchEvent(new MouseEvent('click', { bubbles: true }));
      expect(selected).to.deep.equal([option.dataset['peer']]);
      one<HTMLInputElement>(store, 'input').value = 'key';
      press(one(store, 'textarea'), 'Enter');
      await until(() => ring.calls.includes('put key'), 'the write');
      holder.remove();
    });
  });
}
