import { html, nothing, type TemplateResult } from 'lit';
import { repeat } from 'lit/directives/repeat.js';
import { euros } from '../../frame/words.ts';
import { totalOf, type CartState } from '../objects/cart.ts';
import type { Shelves } from '../objects/catalogue.ts';
import type { Order, OrderBook } from '../objects/orders.ts';
import { countOf, linesOf, PRODUCT_IDS, PRODUCTS, type Product } from '../objects/products.ts';
import type { ShopTab } from '../shop-tab.ts';

export function renderCatalogue(tab: ShopTab, shelves: Shelves | undefined): TemplateResult {
  const line = (product: Product): TemplateResult => {
    const { name, cents } = PRODUCTS[product];
    return html`<li>
      <span>${name} <small>${shelves?.[product].stock ?? '…'} in stock</small></span>
      <span class="amount">${euros(cents)}</span>
      <button class="button quiet" aria-label="Add ${name}" @click=${() => tab.add(product)}>
        Add
      </button>
    </li>`;
  };
  return html`<section aria-labelledby="catalogue-title">
    <h2 id="catalogue-title">Catalogue</h2>
    <ul>
      ${PRODUCT_IDS.map(line)}
    </ul>
  </section>`;
}

export function renderCart(tab: ShopTab, cart: CartState = { items: {} }): TemplateResult {
  const lines = linesOf(cart.items);
  const line = ([product, count]: [Product, number]): TemplateResult => {
    const { name, cents } = PRODUCTS[product];
    return html`<li>
      <span>${count} × ${name}</span>
      <span class="amount">${euros(count * cents)}</span>
      <button class="button quiet" aria-label="Remove ${name}" @click=${() => tab.remove(product)}>
        −
      </button>
    </li>`;
  };
  return html`<section aria-labelledby="cart-title">
    <h2 id="cart-title">Your cart</h2>
    <ul>
      ${repeat(lines, ([product]) => product, line)}
    </ul>
    ${
      lines.length === 0
        ? html`<p class="hint">Empty. All tabs share this cart, and it outlives each of them.</p>`
        : nothing
    }
    <p class="sum">
      <span>
        <b>${euros(totalOf(cart))}</b>
        ${cart.discountPercent ? html`<small>${cart.discountPercent} % off</small>` : nothing}
      </span>
      <button class="button" @click=${() => tab.checkOut()}>Check out</button>
    </p>
    <p id="said" class="hint" role="status">${tab.message}</p>
  </section>`;
}

export function renderOrders(book: OrderBook | undefined): TemplateResult {
  const line = ({ number, customer, items, cents }: Order): TemplateResult => {
    const count = countOf(items);
    return html`<li>
      <span
        >No. ${number}: ${customer}
        <small>${count} ${count === 1 ? 'piece' : 'pieces'}</small></span
      >
      <span class="amount">${euros(cents)}</span>
    </li>`;
  };
  return html`<section aria-labelledby="orders-title">
    <h2 id="orders-title">Orders</h2>
    <ul class="orders">
      ${book?.recent.map(line)}
    </ul>
    ${
      book?.count
        ? html`<p class="sum"><span>${book.count} in all</span> <b>${euros(book.cents)}</b></p>`
        : html`<p class="hint">No orders yet.</p>`
    }
  </section>`;
}
