import { expect } from 'chai';
import { html, type TemplateResult } from 'lit';
import { RingStore } from '../../src/elements/index.ts';
import { BaseElement } from '../../src/elements/shared/base-element.ts';
import { FakeRing } from './fake-ring.ts';
import { one, Playground } from './helpers.ts';

class Pager extends BaseElement {
  protected override render(): TemplateResult {
    return html`<button data-repeats>Next</button><slot></slot>`;
  }
}
customElements.define('test-pager', Pager);

/** Clicks what `target` finds, twice, and lets the element render in between. */
async function doubleClick(element: BaseElement, target: () => Element): Promise<void> {
  for (const detail of [1, 2]) {
    target().dispatchEvent(new MouseEvent('click', { detail, bubbles: true, composed: true }));
    await element.updateComplete;
  }
}

describe('a double click in an element', () => {
  const page = new Playground(360);

  it('removes one row of a list, and not the row that takes its place', async () => {
    const properties = { ring: new FakeRing().asTabring, keys: ['a', 'b', 'c'] };
    const store = await page.show(new RingStore(), properties);

    await doubleClick(store, () => one(store, 'li:first-child .forget'));
    expect(store.keys).to.deep.equal(['b', 'c']);
  });

  it('counts twice on a button that repeats, and on a button of the page', async () => {
    const pager = await page.show(new Pager());
    const slotted = pager.appendChild(document.createElement('button'));

    for (const button of [one(pager, 'button'), slotted]) {
      let count = 0;
      button.addEventListener('click', () => (count += 1));
      await doubleClick(pager, () => button);
      expect(count).to.equal(2);
    }
  });
});
