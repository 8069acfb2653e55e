import { html, nothing, type TemplateResult } from 'lit';
import { live } from 'lit/directives/live.js';
import type { ShopTab } from '../shop-tab.ts';

export function renderAudit({ lastAudit, auditCount, failedAuditCount }: ShopTab): TemplateResult {
  if (!lastAudit) return html`<p id="audit">Comparing stock and orders…</p>`;
  const { delivered, stock, sold } = lastAudit;
  const verdict =
    failedAuditCount > 0
      ? html`<b role="alert"
          >Stock and orders differed in ${failedAuditCount} of ${auditCount} audits.</b
        >`
      : html`<b>Stock and orders agree</b> in ${auditCount} of ${auditCount} audits:`;
  return html`<p id="audit">
    ${verdict} <span>${delivered} delivered = ${stock} in stock + ${sold} sold</span>
  </p>`;
}

export function renderControls(tab: ShopTab): TemplateResult {
  const problems = [...tab.problems].map(([task, text]) => `Last step of the ${task}: ${text}`);
  return html`<section class="stress" aria-labelledby="stress-title">
    <h2 id="stress-title">Try to break it</h2>
    <div>
      ${renderSwitch('Simulated customers', tab.hasCustomers, isOn => (tab.hasCustomers = isOn))}
      <p class="hint">Seven customers fill their carts and check out through this tab.</p>
    </div>
    <div>
      ${renderSwitch('Keep this tab busy', tab.isKeptBusy, isOn => (tab.isKeptBusy = isOn))}
      <p class="hint">The load balancer notices the delay, and moves the carts to other tabs.</p>
    </div>
    <div>
      <button class="button quiet" @click=${() => tab.publish(tab.release === 1 ? 2 : 1)}>
        ${tab.release === 1 ? 'Upgrade to release 2' : 'Roll back to release 1'}
      </button>
      <p class="hint">Release 2 gives discounts. Tabs switch one by one, while the shop sells.</p>
    </div>
    <div>
      <button class="button kill" @click=${() => tab.killInCheckout()}>
        Kill this tab mid-checkout
      </button>
      <p class="hint">Your cart is then either still full or ordered once. Watch in another tab.</p>
    </div>
    ${problems.length > 0 ? html`<p class="hint problems">${problems.join(' ')}</p>` : nothing}
  </section>`;
}

function renderSwitch(label: string, isOn: boolean, set: (isOn: boolean) => void): TemplateResult {
  const onChange = ({ target }: Event): void => set((target as HTMLInputElement).checked);
  return html`<label class="switch">
    <input type="checkbox" role="switch" .checked=${live(isOn)} @change=${onChange} />
    <span>${label}</span>
  </label>`;
}
