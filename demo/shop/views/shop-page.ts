import { html, LitElement, type TemplateResult } from 'lit';
import { customElement, property } from 'lit/decorators.js';
import { ObjectController, refTo, type AnyObject, type Ref } from 'tabring/objects';
import { Cart } from '../objects/cart.ts';
import { CUSTOMERS } from '../objects/customers.ts';
import { ORDERS } from '../objects/orders.ts';
import { CATALOGUE } from '../objects/shop.ts';
import { OWN_CART, type ShopTab } from '../shop-tab.ts';
import { renderAudit, renderControls } from './controls.ts';
import { renderHosts } from './hosts.ts';
import { renderCart, renderCatalogue, renderOrders } from './tiers.ts';

/** The whole shop. Each controller follows one object, and updates the page when that changes. */
@customElement('shop-page')
export class ShopPage extends LitElement {
  @property({ attribute: false }) tab: ShopTab | undefined;

  readonly #catalogue = this.#follow(CATALOGUE);
  readonly #orders = this.#follow(ORDERS);
  readonly #ownCart = this.#follow(OWN_CART);
  readonly #carts = new Map([
    [OWN_CART.name, this.#ownCart],
    ...CUSTOMERS.map(name => [name, this.#follow(refTo(Cart, name))] as const),
  ]);

  #follow<T extends AnyObject>(target: Ref<T>): ObjectController<T> {
    return new ObjectController(this, () => ({ space: this.tab?.space, target }));
  }

  /** No shadow root, so the page's style sheet applies. */
  protected override createRenderRoot(): this {
    return this;
  }

  protected override render(): TemplateResult {
    const { tab } = this;
    if (!tab?.isOpen) {
      return html`<p class="hint">Opening the shop… ${tab?.problems.get('opening')}</p>`;
    }
    return html`${renderAudit(tab)}
      <div class="tiers">
        ${renderCatalogue(tab, this.#catalogue.state)} ${renderCart(tab, this.#ownCart.state)}
        ${renderOrders(this.#orders.state)}
      </div>
      ${renderControls(tab)} ${renderHosts(tab, this.#carts)}`;
  }
}
