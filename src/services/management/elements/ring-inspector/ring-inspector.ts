import { css, html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../../../../elements/texts/direction.ts';
import {
  controls,
  customElement,
  explainError,
  peerName,
  RingController,
  theme,
} from '../../../../elements/index.ts';
import { BaseElement } from '../../../../elements/shared/base-element.ts';
import { windowOf } from '../../../../elements/shared/window-of.ts';
import type { LinkSnapshot, Tabring } from '../../../../index.ts';
import { formatSize } from '../../../../kit/words.ts';
import { formatDuration, renderTable, sharedStyles, Ticker } from '../shared.ts';
import { findProblems, read, reportOf, type Incident, type Reading } from './findings.ts';

const REDRAW_MS = 1_000;
const INCIDENTS_KEPT = 20;
/** A `problem` event counts as a current problem for this long. */
const INCIDENT_MS = 60_000;

const TRANSPORTS: Readonly<Record<LinkSnapshot['kind'], string>> = {
  peerjs: 'WebRTC',
  'simple-peer': 'WebRTC',
  local: 'local',
  memory: 'memory',
  simulated: 'simulated',
  tunnel: 'tunnel',
  relayed: 'relayed',
};

const styles = css`
  .all {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 0.9rem;
  }

  ul {
    margin: 0;
    padding: 0.5rem 0.75rem;
    border-inline-start: 3px solid var(--_peer);
    border-radius: 0.4rem;
    background: var(--_tint);
    font-size: 0.9rem;
    list-style: none;
    overflow-wrap: anywhere;
  }

  ul.some {
    border-color: var(--_merge);
  }

  li + li {
    margin-block-start: 0.3rem;
  }
`;

/**
 * The state of this tab for troubleshooting: current problems, role, replicas, links and queues. It needs no manager,
 * and sends no messages.
 *
 * @summary Shows a tab's problems and links, and copies a report.
 * @csspart problems - The list of current problems.
 * @csspart replicas - The line about the role and the replicas.
 * @csspart copy - The button that copies the report.
 */
@customElement('ring-inspector')
export class RingInspector extends BaseElement {
  static override styles = [theme, english, controls, sharedStyles, styles];

  /** The ring, for an element outside of a `<tab-ring>`. */
  @property({ attribute: false }) ring: Tabring | undefined;

  #incidents: readonly (Incident & { readonly text: string })[] = [];
  #copied: { readonly said: string; readonly text: string | null } | undefined;

  readonly #rings: RingController = new RingController(this, {
    onRing: () => {
      this.#incidents = [];
      this.#copied = undefined;
    },
    listeners: {
      statuschange: () => this.requestUpdate(),
      problem: ({ error }) => {
        const { title, advice } = explainError(error);
        const atMs = this.#rings.ring?.environment.wallMs() ?? 0;
        const { code, message } = error;
        const incident = { atMs, code, message, text: `${title}. ${advice}` };
        this.#incidents = [...this.#incidents, incident].slice(-INCIDENTS_KEPT);
        this.requestUpdate();
      },
    },
  });

  constructor() {
    super();
    this.addController(new Ticker(this, REDRAW_MS, () => this.requestUpdate()));
  }

  /** The report that the button copies, as JSON; empty without a ring. It contains no stored keys or values. */
  report(): string {
    const { ring } = this.#rings;
    return ring ? reportOf(ring, this.#incidents) : '';
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('ring')) this.#rings.own = this.ring;
  }

  protected override render(): TemplateResult {
    const { ring } = this.#rings;
    if (!ring) return html`<p class="muted">Not on a ring yet.</p>`;
    const reading = read(ring);
    const recent = this.#incidents.filter(
      ({ atMs }) => ring.environment.wallMs() - atMs < INCIDENT_MS,
    );
    const problems = [...findProblems(reading), ...new Set(recent.map(({ text }) => text))];
    const { said = '', text = null } = this.#copied ?? {};
    return html`<div class="all">
      <ul part="problems" class=${problems.length > 0 ? 'some' : ''} aria-label="Problems">
        ${(problems.length > 0 ? problems : ['No problems.']).map(each => html`<li>${each}</li>`)}
      </ul>
      <p part="replicas"><b>${peerName(ring.id)}</b> ${describeReplicas(reading)}</p>
      ${renderLinks(reading)} ${renderQueues(reading)}
      <p>
        <button part="copy" type="button" @click=${() => this.#copy()}>Copy report</button>
        <span class="muted" role="status">${said}</span>
      </p>
      ${
        text === null
          ? nothing
          : html`<textarea readonly rows="6" aria-label="Report" .value=${text}></textarea>`
      }
    </div>`;
  }

  async #copy(): Promise<void> {
    const text = this.report();
    try {
      await windowOf(this).navigator.clipboard.writeText(text);
      this.#copied = { said: 'Copied.', text: null };
    } catch {
      // A page on plain http has no clipboard, and a user may deny it.
      this.#copied = { said: 'The clipboard is not available. Copy the text below.', text };
    }
    this.requestUpdate();
  }
}

function describeReplicas({ snapshot: { role = 'member', replicas } }: Reading): string {
  const roles = {
    guest: 'is a guest',
    probation: 'is on probation',
    member: 'is a member',
    'always-on': 'is an always-on member',
  };
  const items = `${replicas.items.toLocaleString('en')} ${replicas.items === 1 ? 'item' : 'items'}`;
  return `${roles[role]}, and holds replicas of ${items} (${formatSize(replicas.bytes)}). Each item has ${replicas.degree} replicas.`;
}

function renderLinks({ snapshot, metrics }: Reading): TemplateResult {
  if (snapshot.links.length === 0) return html`<p class="muted">No links to other tabs.</p>`;
  const rows = snapshot.links.map(({ peer, kind, state, roundTripMs, isSuspected }) => {
    const link = metrics.links.find(each => each.peer === peer);
    const { bytesIn = 0, bytesOut = 0, queuedBytes = 0 } = link ?? {};
    const roundTrip = roundTripMs === null ? '–' : `${Math.round(roundTripMs)} ms`;
    return [
      peerName(peer),
      state === 'open' ? TRANSPORTS[kind] : 'opening',
      isSuspected ? 'no answer' : roundTrip,
      formatSize(queuedBytes),
      formatSize(bytesOut),
      formatSize(bytesIn),
    ];
  });
  return renderTable(
    'Links',
    ['Link to', 'Transport', 'Round trip', 'Queued', 'Sent', 'Received'],
    rows,
  );
}

function renderQueues({ metrics: { calls } }: Reading): TemplateResult {
  const rows = Object.entries(calls).flatMap(([priority, queues]) =>
    Object.entries(queues).map(([kind, { waiting, running, oldestWaitMs }]) => [
      `${priority} ${kind}`,
      running,
      waiting,
      waiting === 0 ? '–' : formatDuration(oldestWaitMs),
    ]),
  );
  return renderTable('Queues', ['Queue', 'Running', 'Waiting', 'Longest wait'], rows);
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-inspector': RingInspector;
  }
}
