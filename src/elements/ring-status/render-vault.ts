import { html, nothing, type TemplateResult } from 'lit';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import type { VaultSnapshot } from '../../runtime/vault/vault-contract.ts';
import { renderChoices, type MissingView } from './render-missing.ts';
import { renderNotice } from './render-notice.ts';
import type { Words } from './words.ts';

type State = 'starting' | 'mending' | 'waiting' | 'away' | 'full' | 'unusable' | 'rival';

export type VaultView = Omit<MissingView, 'missing'> & {
  /** Null unless keys wait for the vault. */
  readonly missing: MissingTabs | null;
  readonly progress: number | undefined;
};

/** The vault has a majority by itself, so the browsers that are missing with it do not matter. */
export function missesVault(
  missing: MissingTabs | null,
  vault: VaultSnapshot | undefined,
): boolean {
  // A tab that has stored no view names the founder instead.
  if (missing && (vault?.status === 'away' || vault?.status === 'unusable')) return true;
  return missing?.peers.some(({ id }) => isVaultPeer(id)) ?? false;
}

/** Says what is wrong with the vault, and names the way out. */
export function renderVault(
  vault: VaultSnapshot | undefined,
  view: VaultView,
): TemplateResult | typeof nothing {
  const state = stateOf(vault, view);
  if (state === null) return nothing;
  const { missing, isOfflineEnabled, isOffered, progress, words } = view;
  const title = titleOf(state, words);
  const hasChoices = missing?.canContinue && isOffered && progress === undefined;
  const isStored = missing && isOfflineEnabled && (state === 'waiting' || state === 'away');
  const cause = state === 'unusable' || state === 'rival' || state === 'away' ? vault?.cause : null;
  const code = state === 'away' ? 'signaling-unreachable' : 'vault-unusable';
  const choices =
    state === 'unusable' ? words.prefer('vault.mend', 'vault.choices') : 'vault.choices';
  return renderNotice({
    part: missing ? 'vault waiting' : 'vault',
    sentence: words.text('problem.title', { title }),
    progress:
      progress === undefined
        ? nothing
        : html`<progress part="progress" aria-label=${title} value=${progress}></progress>`,
    summary: words.text(hasChoices && state !== 'rival' ? choices : 'status.details'),
    details: html`<p>${isStored ? words.text('missing.offline') : adviceOf(state, words)}</p>
      ${cause ? html`<small>${words.text('problem.details', { message: cause, code })}</small>` : nothing}
      ${hasChoices ? renderChoices({ ...view, missing }, state === 'rival') : nothing}`,
  });
}

/** Null if the user need not know of the vault. */
function stateOf(vault: VaultSnapshot | undefined, view: VaultView): State | null {
  const { missing, progress, continuing } = view;
  if (vault?.hasRival) return 'rival';
  const { status = progress === undefined ? 'running' : 'starting' } = vault ?? {};
  if (status === 'starting' && continuing === 'for-good') return 'mending';
  if (status === 'starting') return missing || progress !== undefined ? status : null;
  if (status === 'running') return missing && 'waiting';
  return missing && status === 'full' ? 'waiting' : status;
}

function titleOf(state: State, words: Words): string {
  if (state === 'mending') {
    return words.text(words.prefer('vault.mendingTitle', 'vault.startingTitle'));
  }
  if (state !== 'unusable') return words.text(`vault.${state}Title`);
  return words.text(words.prefer('vault.unusableTitle', 'error.vault-unusable'));
}

function adviceOf(state: State, words: Words): string {
  if (state === 'unusable') return words.text('advice.vault-unusable');
  return words.text(`vault.${state === 'mending' ? 'starting' : state}`);
}
