import { css, html, type TemplateResult } from 'lit';
import { distance, SPACE } from '../../core/kernel/identifier.ts';
import type { PeerRef } from '../../core/kernel/machine.ts';

/** Shown for unknown values. */
export const UNKNOWN = '–';

export type Fact = readonly [term: string, value: string | TemplateResult];

/** Renders facts about a peer, one per line. */
export function renderFacts(facts: readonly Fact[]): TemplateResult {
  return html`<dl>
    ${facts.map(
      ([term, value]) =>
        html`<div>
          <dt>${term}</dt>
          <dd>${value}</dd>
        </div>`,
    )}
  </dl>`;
}

/** Renders up to `most` names in one line, followed by the number of the others. */
export function renderNames(names: readonly string[], most: number): string | TemplateResult {
  if (names.length === 0) return 'none';
  const rest = names.length > most ? ` and ${names.length - most} more` : '';
  return html`<bdi class="name">${names.slice(0, most).join(', ')}</bdi>${rest}`;
}

/** The share of all identifiers for which a peer is responsible: those after its predecessor up to its own. */
export function describeShare(ref: PeerRef, pred: PeerRef | null | undefined): string {
  if (!pred) return UNKNOWN;
  const width = pred.peer === ref.peer ? SPACE : distance(pred.position, ref.position);
  const percent = (width / SPACE) * 100;
  return `${percent.toFixed(percent < 1 ? 2 : 1)} % of the ring`;
}

export function degrees({ position }: PeerRef): string {
  return `${((position / SPACE) * 360).toFixed(1)}°`;
}

export function inMs(ms: number): string {
  return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
}

export const factStyles = css`
  .title {
    margin: 0;
    font-size: 1.15em;
    font-weight: 650;
  }

  .roles {
    min-block-size: 1.45em;
    margin: 0.1rem 0 0;
    color: var(--_muted);
    font-size: 0.9em;
  }

  dl {
    margin: 0;
    font-size: 0.875em;
  }

  dl > div {
    display: grid;
    grid-template-columns: 6.5rem minmax(0, 1fr);
    gap: 0.5rem;
    padding-block: 0.22rem;
    border-block-start: 1px solid var(--_line);
  }

  dt {
    color: var(--_muted);
  }

  dd {
    margin: 0;
    font-variant-numeric: tabular-nums;
  }
`;
