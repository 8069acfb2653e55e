import { html, nothing, type TemplateResult } from 'lit';
import { styleMap } from 'lit/directives/style-map.js';
import { peerColour, peerName } from 'tabring/elements';
import type { FollowedObject, ObjectView, Offer } from 'tabring/objects';
import type { Cart, CartState } from '../objects/cart.ts';
import { countOf } from '../objects/products.ts';
import type { ShopTab } from '../shop-tab.ts';

type NamedCart = ObjectView<CartState> & { readonly name: string };

/** Shows which tab hosts which cart. */
export function renderHosts(
  { offers, space }: ShopTab,
  followed: ReadonlyMap<string, FollowedObject<Cart>>,
): TemplateResult {
  const carts = [...followed].flatMap(([name, { view }]) =>
    view?.exists ? { ...view, name } : [],
  );
  const orphans = carts.filter(({ host }) => offers.every(({ peer }) => peer !== host));
  const renderHost = ({ peer, version, attributes }: Offer): TemplateResult => {
    const isOwn = peer === space.ring.id;
    const notes = [isOwn && 'this tab', `release ${version}`, attributes['isBusy'] && 'busy'];
    return html`<li class=${isOwn ? 'own' : ''}>
      <b style=${styleMap({ color: peerColour(peer) })}>${peerName(peer)}</b>
      <small>${notes.filter(Boolean).join(' · ')}</small>
      ${renderCarts(carts.filter(({ host }) => host === peer))}
    </li>`;
  };
  return html`<section aria-labelledby="hosts-title">
    <h2 id="hosts-title">Where the carts run</h2>
    <ul class="hosts">
      ${offers.toSorted((a, b) => a.peer.localeCompare(b.peer)).map(renderHost)}
      ${
        orphans.length > 0
          ? html`<li class="orphans">
              <b>Stored in the ring</b> <small>the next call finds a host</small>
              ${renderCarts(orphans)}
            </li>`
          : nothing
      }
    </ul>
    ${
      offers.length === 1
        ? html`<p class="hint">Open another tab, and the load balancer moves carts to it.</p>`
        : nothing
    }
  </section>`;
}

function renderCarts(carts: readonly NamedCart[]): TemplateResult {
  if (carts.length === 0) return html`<p class="hint">No carts.</p>`;
  const chip = ({ name, state }: NamedCart): TemplateResult =>
    html`<li>
      ${name} <b>${countOf(state.items)}</b>
      ${state.discountPercent ? html`<small>−${state.discountPercent} %</small>` : nothing}
    </li>`;
  return html`<ul class="carts">
    ${carts.map(chip)}
  </ul>`;
}
