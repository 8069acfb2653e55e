import { html, nothing, type TemplateResult } from 'lit';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import type { VaultSnapshot } from '../../runtime/vault/vault-contract.ts';
import { renderChoices, type MissingView } from './render-missing.ts';

/** The vault has a majority by itself, so the browsers that are missing with it do not matter. */
export function missesVault(
  missing: MissingTabs | null,
  vault: VaultSnapshot | undefined,
): boolean {
  // A tab that has stored no view names the founder instead.
  if (missing && (vault?.status === 'away' || vault?.status === 'unusable')) return true;
  return missing?.peers.some(({ id }) => isVaultPeer(id)) ?? false;
}

/** Says what is wrong with the vault. `missing` is null unless keys wait for the vault. */
export function renderVault(
  vault: VaultSnapshot | undefined,
  view: Omit<MissingView, 'missing'> & {
    readonly missing: MissingTabs | null;
    readonly progress: number | undefined;
  },
): TemplateResult | typeof nothing {
  const { missing, isOfflineEnabled, progress, words } = view;
  const { status = progress === undefined ? 'running' : 'starting', cause = null } = vault ?? {};
  const isQuiet = status === 'running' || (status === 'starting' && progress === undefined);
  if (!missing && isQuiet) return nothing;
  const state = status === 'running' || (missing && status === 'full') ? 'waiting' : status;
  const title = words.text(state === 'unusable' ? 'error.vault-unusable' : `vault.${state}Title`);
  const advice = words.text(state === 'unusable' ? 'advice.vault-unusable' : `vault.${state}`);
  const choices =
    missing?.canContinue && progress === undefined ? renderChoices({ ...view, missing }) : nothing;
  // A vault that runs or starts is usually reached in a moment, and a page that works offline can wait for the server.
  const canWait =
    state === 'waiting' || state === 'starting' || (state === 'away' && isOfflineEnabled);
  return html`<div class="waiting" part=${missing ? 'vault waiting' : 'vault'}>
    <p role="status">
      <strong>${words.text('problem.title', { title })}</strong>
      ${canWait && state !== 'starting' && missing && isOfflineEnabled ? words.text('missing.offline') : advice}
    </p>
    ${progress === undefined ? nothing : html`<progress part="progress" aria-label=${title} value=${progress}></progress>`}
    ${cause && status === 'unusable' ? html`<small>${words.text('problem.details', { message: cause, code: 'vault-unusable' })}</small>` : nothing}
    ${
      canWait && choices !== nothing
        ? html`<details>
            <summary>${words.text('vault.choices')}</summary>
            ${choices}
          </details>`
        : choices
    }
  </div>`;
}
