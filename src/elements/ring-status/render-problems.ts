import { html, nothing, type TemplateResult } from 'lit';
import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { TabringError } from '../../core/kernel/errors.ts';
import { renderDetails } from './render-notice.ts';
import type { Words } from './words.ts';

type Problem = Pick<TabringError, 'code' | 'message' | 'cause'>;

/** Whether the vault had no room for a file. Rows are still saved then, and deleting makes no room soon. */
export function isOfFiles({ code, cause }: Problem): boolean {
  return code === 'store-full' && cause === 'vault-files';
}

/** Without `onDismiss`, the problem stays, because it has ended the ring. */
export function renderProblem(
  error: Problem,
  words: Words,
  onDismiss?: () => void,
): TemplateResult {
  const { code, message, cause } = error;
  // A restore need not have dropped anything, so the sentence gives the fact and no warning.
  const isRestore = code === 'store-retired' && cause === 'restored';
  const own = isRestore ? 'problem.restored' : isOfFiles(error) && 'problem.files';
  const key = own ? words.prefer(own, `error.${code}`) : (`error.${code}` as const);
  const advice = isOfFiles(error)
    ? words.prefer('problem.filesAdvice', `advice.${code}`)
    : (`advice.${code}` as const);
  const details = html`<p>${words.text(advice)}</p>
    <small>${words.text('problem.details', { message, code })}</small>`;
  const button = html`<button type="button" aria-describedby="problem-${code}" @click=${onDismiss}>
    ${words.text('problem.dismiss')}
  </button>`;
  return html`<div class="problem" part="problem" role="alert">
    <div>
      <strong id="problem-${code}"
        >${words.text('problem.title', { title: words.text(key) })}</strong
      >
      ${renderDetails(words.text('status.details'), details)}
    </div>
    ${onDismiss ? button : nothing}
  </div>`;
}

/** The limit of this page that matters most. The other one folds away. */
export function renderCaveats(
  { storage, hasWebLocks }: RingSnapshot['platform'],
  isInVault: boolean,
  words: Words,
): TemplateResult | typeof nothing {
  const [first, second] = [
    ...(storage === 'memory' && !isInVault ? [describeMemoryOnly(hasWebLocks, words)] : []),
    ...(hasWebLocks ? [] : [words.text('status.noLocks')]),
  ];
  if (first === undefined) return nothing;
  return html`<div class="caveat" part="caveat">
    <p>${first}</p>
    ${second === undefined ? nothing : renderDetails(words.text('status.details'), html`<p>${second}</p>`)}
  </div>`;
}

function describeMemoryOnly(hasWebLocks: boolean, words: Words): string {
  if (hasWebLocks) return words.text('status.memoryOnly');
  if (!globalThis.isSecureContext) return words.text('status.insecure');
  return words.text(words.prefer('status.restricted', 'status.memoryOnly'));
}
