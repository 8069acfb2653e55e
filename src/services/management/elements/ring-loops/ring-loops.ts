import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { repeat } from 'lit/directives/repeat.js';
import { english } from '../../../../elements/texts/direction.ts';
import {
  controls,
  customElement,
  peerName,
  RingController,
  theme,
} from '../../../../elements/index.ts';
import { BaseElement } from '../../../../elements/shared/base-element.ts';
import { sharedTime } from '../../../../kit/time/index.ts';
import type { Tabring } from '../../../../index.ts';
import { messageOf } from '../../errors.ts';
import type { JournalEntry, LoopStatus } from '../../loop/status.ts';
import type { Manager, PolicyPatch } from '../../manager-types.ts';
import { managerOf } from '../../registry.ts';
import { sharedStyles, Ticker } from '../shared.ts';
import { QueryController } from './query-controller.ts';
import { renderLoop } from './render-loop.ts';
import { styles } from './ring-loops.styles.ts';

const REDRAW_MS = 500;

/**
 * One row for each loop of the tab's manager: its value against its goal, its state and its last decision. It edits
 * modes and goals in the ring's policy, and runs queries. The page must call `manage(ring)`.
 *
 * @summary Shows and steers the feedback loops.
 * @csspart loop - The row of one loop.
 * @csspart chart - Its last minute.
 * @csspart state - Its state.
 * @csspart decision - Its last decision.
 * @csspart query - The form for queries.
 * @csspart coverage - The line that says how many tabs have answered a query.
 */
@customElement('ring-loops')
export class RingLoops extends BaseElement {
  static override styles = [theme, english, controls, sharedStyles, styles];

  /** The ring, for an element outside of a `<tab-ring>`. */
  @property({ attribute: false }) ring: Tabring | undefined;

  /** The name of a loop to show first, with its recent decisions. Its policy and the other loops are folded away. */
  @property() featured = '';

  readonly #rings = new RingController(this);
  readonly #query = new QueryController(this);
  readonly #errors = new Map<string, string>();
  #manager: Manager | undefined;
  #stopWatching: (() => void) | undefined;
  /** The document that is listened to. After a move, the element already has another one when it is disconnected. */
  #page: Document | undefined;

  constructor() {
    super();
    // Charts move with time, and `manage` may be called at any moment.
    this.addController(new Ticker(this, REDRAW_MS, () => this.requestUpdate()));
  }

  override connectedCallback(): void {
    super.connectedCallback();
    this.#page = this.ownerDocument;
    this.#page.addEventListener('visibilitychange', this.#onVisibility);
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.#page?.removeEventListener('visibilitychange', this.#onVisibility);
    this.#follow(undefined);
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('ring')) this.#rings.own = this.ring;
    const { ring } = this.#rings;
    this.#follow(ring && this.isConnected ? managerOf(ring) : undefined);
  }

  protected override render(): TemplateResult {
    const manager = this.#manager;
    if (!manager) {
      const text = this.#rings.ring ? 'This tab has no manager.' : 'Not on a ring yet.';
      return html`<p class="muted">${text}</p>`;
    }
    const loops = manager.loops();
    const nowMs = sharedTime(manager.ring).now();
    const peers = manager.ring.snapshot().links.map(({ peer }) => peer);
    const featured = loops.find(({ name }) => name === this.featured);
    const rows = (some: readonly LoopStatus[]): unknown =>
      repeat(
        some,
        ({ name }) => name,
        loop =>
          renderLoop(loop, {
            nowMs,
            isFeatured: loop === featured,
            error: this.#errors.get(loop.name),
            describe: entry => describe(entry, peers),
            change: section => this.#change(manager, loop.name, section),
          }),
      );
    const rest = html`<ul aria-label="Loops">
        ${rows(loops.filter(loop => loop !== featured))}
      </ul>
      ${loops.length === 0 ? html`<p class="muted">The manager has no loops.</p>` : nothing}
      ${this.#query.render(manager)}`;
    if (!featured) return rest;
    return html`<ul aria-label="Featured loop">
        ${rows([featured])}
      </ul>
      <details>
        <summary>Other loops and queries</summary>
        ${rest}
      </details>`;
  }

  readonly #onVisibility = (): void => this.requestUpdate();

  #follow(manager: Manager | undefined): void {
    // Watching makes all tabs report every two seconds, which a hidden page has no use for.
    const isWatching = manager !== undefined && !this.ownerDocument.hidden;
    if (manager !== this.#manager || !isWatching) {
      this.#stopWatching?.();
      this.#stopWatching = undefined;
    }
    if (manager !== this.#manager) {
      this.#manager = manager;
      this.#errors.clear();
      this.#query.stop();
    }
    if (isWatching) this.#stopWatching ??= manager.watch(() => {});
  }

  async #change(manager: Manager, loop: string, section: PolicyPatch[string]): Promise<boolean> {
    this.#errors.delete(loop);
    try {
      await manager.policy.update({ [loop]: section });
    } catch (error) {
      this.#errors.set(loop, `The policy was not changed: ${messageOf(error)}`);
    }
    this.requestUpdate();
    return !this.#errors.has(loop);
  }
}

/** A decision with the names of peers in place of their ids. */
function describe({ kind, text, tab }: JournalEntry, peers: readonly string[]): string {
  const ids = tab === null ? peers : [tab, ...peers];
  const named = ids.reduce((words, id) => words.replaceAll(id, peerName(id)), text);
  return kind === 'advice' ? `advice: ${named}` : named;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-loops': RingLoops;
  }
}
