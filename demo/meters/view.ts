import { html, nothing, type TemplateResult } from 'lit';
import type { PeerId } from 'tabring';
import { peerColour, peerName } from 'tabring/elements';
import type { DeadLetter, LaneStats, QueueStats } from 'tabring/queues';
import { LIMIT_WH, METERS, type Alarm, type Reading } from './utility.ts';

export const count = (value: number): string => value.toLocaleString('en');

export function renderStage(stats: QueueStats, me: PeerId): TemplateResult {
  return html`
    <p class="figures">
      <span><b>${count(stats.done)}</b> done</span>
      <span><b>${count(stats.waiting)}</b> waiting</span>
    </p>
    <ol class="lanes">
      ${stats.lanes.map((lane, index) => renderLane(lane, index, me))}
    </ol>
  `;
}

function renderLane({ consumer, fill }: LaneStats, index: number, me: PeerId): TemplateResult {
  const name = consumer === me ? 'this tab' : consumer && peerName(consumer);
  return html`
    <li>
      <span>Lane ${index + 1}</span>
      <meter
        aria-label="Fill of lane ${index + 1}"
        low="0.5"
        high="0.99"
        optimum="0"
        value=${fill}
      ></meter>
      <span class="consumer" style=${consumer ? `color: ${peerColour(consumer)}` : nothing}>
        ${name ?? 'no tab'}
      </span>
    </li>
  `;
}

export function renderTotals(totals: ReadonlyMap<string, number>): TemplateResult {
  const of = (kind: string, meters: readonly string[]): number =>
    meters.reduce((sum, meter) => sum + (totals.get(`${kind}/${meter}`) ?? 0), 0);
  const row = (name: string, meters: readonly string[]): TemplateResult => {
    const metered = of('metered', meters);
    const billed = of('billed', meters);
    return html`
      <tr>
        <th scope="row">${name}</th>
        <td>${count(metered)}</td>
        <td>${count(billed)}</td>
        <td>${count(metered - billed)}</td>
      </tr>
    `;
  };
  return html`
    <table>
      <thead>
        <tr>
          <th scope="col">Meter</th>
          <th scope="col">Metered</th>
          <th scope="col">Billed</th>
          <th scope="col">To bill</th>
        </tr>
      </thead>
      <tbody>
        ${METERS.map(meter => row(meter, [meter]))}
      </tbody>
      <tfoot>
        ${row('All', METERS)}
      </tfoot>
    </table>
  `;
}

export function renderAlarms(alarms: readonly Alarm[]): TemplateResult {
  if (alarms.length === 0) {
    return html`<p class="empty">No reading has exceeded ${LIMIT_WH} Wh.</p>`;
  }
  const item = ({ meter, wattHours, atMs }: Alarm): TemplateResult => html`
    <li>
      <time>${new Date(atMs).toLocaleTimeString('en-GB')}</time>
      <span>${meter}</span>
      <b class=${wattHours > 2 * LIMIT_WH ? 'severe' : ''}>${count(wattHours)} Wh</b>
    </li>
  `;
  return html`<ol class="alarms">
    ${alarms.map(item)}
  </ol>`;
}

export function renderDeadLetters(
  letters: readonly DeadLetter<Reading>[],
  total: number,
  act: (action: 'retry' | 'discard', id: string) => void,
): TemplateResult {
  if (letters.length === 0) {
    return html`<p class="empty">None. A reading ends here after three failed attempts.</p>`;
  }
  const item = ({ id, message, error }: DeadLetter<Reading>): TemplateResult => html`
    <li>
      <span><b>${message.key}</b>, ${message.attempt} attempts: ${error.message}</span>
      <button class="button quiet" type="button" @click=${() => act('retry', id)}>Retry</button>
      <button class="button quiet" type="button" @click=${() => act('discard', id)}>Discard</button>
    </li>
  `;
  const more = total - letters.length;
  return html`
    <ul class="letters">
      ${letters.map(item)}
    </ul>
    ${more > 0 ? html`<p class="hint">And ${count(more)} more.</p>` : nothing}
  `;
}
