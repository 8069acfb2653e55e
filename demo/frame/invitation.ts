import { html, nothing, render, type TemplateResult } from 'lit';
import { encode } from 'uqr';
import { adviceFor, invitationLink, parseLink, type Advice } from './invitation-advice.ts';

/** Codes of longer links are too dense to scan from a screen. */
const QR_LINK_LENGTH_MAX = 1_000;
/** The margin that the QR standard requires, in modules. */
const QR_BORDER = 4;

/** Shows a link and a QR code with which another device joins this page's ring. */
export function openInvitation(signaling: string | undefined): void {
  const dialog = document.body.appendChild(document.createElement('dialog'));
  dialog.className = 'invitation';
  dialog.setAttribute('aria-labelledby', 'invitation-title');
  dialog.addEventListener('close', () => dialog.remove());
  let text = invitationLink(location.href);

  const onInput = ({ target }: Event): void => {
    if (target instanceof HTMLInputElement) text = target.value;
    show();
  };
  const onCopy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      show('Copied.');
    } catch {
      // Pages on plain http have no clipboard API, and browsers may refuse it.
      dialog.querySelector('input')?.select();
      show('This page cannot use the clipboard. The link is selected: copy it from there.');
    }
  };
  const show = (status = ''): void => {
    const link = parseLink(text);
    const advice = link ? adviceFor(link, location.origin, signaling) : [];
    const content = html`<form method="dialog" class="head">
        <h2 id="invitation-title">Invite another device</h2>
        <button class="button quiet">Close</button>
      </form>
      <div role="status">${advice.map(renderAdvice)}</div>
      <div class="code">
        ${renderCode(link)}
        <p>
          Scan the code or open the link. The device joins this ring over WebRTC, and can read and
          change all of its data. A device on another network may need a STUN or TURN server.
        </p>
      </div>
      <div class="link">
        <label>Link <input type="url" spellcheck="false" .value=${text} @input=${onInput} /></label>
        <button class="button" type="button" @click=${onCopy}>Copy link</button>
      </div>
      <p class="hint" role="status">${status || nothing}</p>`;
    render(content, dialog);
  };
  show();
  dialog.showModal();
}

function renderAdvice({ isBlocking, title, text }: Advice): TemplateResult {
  // Commands and options must not be broken across lines.
  const parts = text
    .split(/“(.*?)”/)
    .map((part, at) => (at % 2 ? html`<code>${part}</code>` : part));
  return html`<p class="advice ${isBlocking ? 'blocking' : ''}"><b>${title}</b> ${parts}</p>`;
}

function renderCode(link: URL | null): TemplateResult {
  if (link === null) {
    return html`<p class="qr">Enter a link that starts with http:// or https://.</p>`;
  }
  if (link.href.length > QR_LINK_LENGTH_MAX) {
    return html`<p class="qr">This link is too long for a QR code.</p>`;
  }
  const { data, size } = encode(link.href, { ecc: 'M', border: QR_BORDER });
  const squares = data.flatMap((row, y) =>
    row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')),
  );
  return html`<svg
    class="qr"
    viewBox="0 0 ${size} ${size}"
    role="img"
    aria-label="QR code of the link"
  >
    <path d=${squares.join('')}></path>
  </svg>`;
}
