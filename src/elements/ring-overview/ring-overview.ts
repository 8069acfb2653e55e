import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../texts/direction.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { PeerSelectEvent } from '../ring-view/peer-select-event.ts';
import { SizeController } from '../ring-view/size-controller.ts';
import { BaseElement } from '../shared/base-element.ts';
import { customElement } from '../shared/custom-element.ts';
import { Frame } from '../shared/frame.ts';
import { factStyles } from '../shared/facts.ts';
import { peerNear } from '../shared/nearest.ts';
import { stageStyles } from '../shared/stage.styles.ts';
import { isStillnessPreferred } from '../shared/stillness.ts';
import { theme } from '../shared/theme.ts';
import { windowOf } from '../shared/window-of.ts';
import { indexAfterKey } from './crowd-keyboard.ts';
import { CrowdMotion, type Drawn } from './crowd-motion.ts';
import { CrowdLayout, type Layout } from './layout.ts';
import { paint } from './paint.ts';
import { readPalette, type Palette } from './palette.ts';
import {
  describeRings,
  describeSpot,
  renderOverviewLegend,
  renderSpot,
} from './render-overview.ts';
import { styles } from './ring-overview.styles.ts';
import { isOverview, type RingOverview, type RingSource } from './ring-source.ts';

/** Maximum distance of the pointer from the dot that it selects. */
const REACH_PX = 18;
/** Minimum time between changes of the text, so that it can be read. */
const WORDS_MS = 150;
/** Interval at which the page's colours are read again. */
const PALETTE_MS = 1_000;
/** Changes within this time are announced to screen readers in one sentence. */
const TELL_MS = 1_500;

/**
 * Draws one or several whole rings, as seen from outside: every peer with its pointer to its successor, each ring as
 * a circle of its own, branches beside their circle, suspected peers, the parts of a partitioned network in different
 * colours, and merges in progress.
 *
 * @summary A live picture of a whole simulated ring.
 * @event {PeerSelectEvent} peerselect - A peer was selected by a click, Enter or Space, or deselected.
 * @csspart stage - The container of the drawing.
 * @csspart centre - The text in the centre.
 * @csspart details - The panel about one peer.
 * @csspart legend - The legend of lines and dots.
 * @cssprop --tabring-surface - Background of the drawing.
 * @cssprop --tabring-ink - Text.
 * @cssprop --tabring-muted - Secondary text and lines.
 * @cssprop --tabring-line - Borders and thin lines.
 * @cssprop --tabring-peer - Peers; in a partitioned network those of the first part.
 * @cssprop --tabring-self - Peers of the third part.
 * @cssprop --tabring-finger - Routing shortcuts.
 * @cssprop --tabring-branch - Branches of the ring.
 * @cssprop --tabring-suspect - Suspected peers.
 * @cssprop --tabring-merge - Merges.
 * @cssprop --tabring-focus - The focus indicator, and peers of the second part.
 */
@customElement('ring-overview')
export class RingOverviewElement extends BaseElement {
  static override styles = [theme, english, factStyles, stageStyles, styles];

  /** The source of the drawing; its snapshots must be overviews. */
  @property({ attribute: false }) source: RingSource | undefined;

  readonly #size = new SizeController(this);
  readonly #frame = new Frame(this, () => this.#draw());
  readonly #motion = new CrowdMotion();
  #crowd = new CrowdLayout();
  #stop: (() => void) | undefined;
  #overview: RingOverview = { peers: [] };
  #layout: Layout | undefined;
  #drawn: ReadonlyMap<PeerId, Drawn> = new Map();
  #palette: Palette | undefined;
  #paletteMs = -Infinity;
  #darkScheme: MediaQueryList | undefined;
  #wordsMs = -Infinity;
  #isStale = true;
  #hovered: PeerId | null = null;
  #reached: PeerId | null = null;
  #pinned: PeerId | null = null;
  #isFocused = false;
  #told = '';
  #tellTimer: ReturnType<typeof setTimeout> | undefined;

  override connectedCallback(): void {
    super.connectedCallback();
    this.#follow();
    this.#darkScheme = matchMedia('(prefers-color-scheme: dark)');
    this.#darkScheme.addEventListener('change', this.#onSchemeChange);
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.#darkScheme?.removeEventListener('change', this.#onSchemeChange);
    this.#stop?.();
    this.#stop = undefined;
    clearTimeout(this.#tellTimer);
    this.#tellTimer = undefined;
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('source')) {
      this.#crowd = new CrowdLayout();
      this.#hovered = null;
      this.#reached = null;
      this.#pinned = null;
      this.#follow();
    }
    this.#look();
  }

  protected override updated(): void {
    this.#frame.request();
  }

  protected override render(): TemplateResult {
    const layout = this.#layout;
    const active = this.#active;
    const spot = active === null ? undefined : layout?.byId.get(active);
    const reached = this.#reached === null ? undefined : layout?.byId.get(this.#reached);
    const snapshot = active === null ? null : (this.source?.inspect?.(active) ?? null);
    return html`<div class="layout">
      <div class="picture">
        <div
          class="stage"
          part="stage"
          role="listbox"
          tabindex="0"
          aria-label="Peers on the ring, clockwise"
          aria-activedescendant=${reached ? 'reached' : nothing}
          @pointermove=${this.#onPointerMove}
          @pointerleave=${this.#onPointerLeave}
          @click=${this.#onClick}
          @keydown=${this.#onKeyDown}
          @focus=${this.#onFocus}
          @blur=${this.#onBlur}
        >
          <canvas aria-hidden="true"></canvas>
          <span class="probe" aria-hidden="true"></span>
          ${
            layout && reached
              ? html`<div
                  id="reached"
                  class="visually-hidden"
                  role="option"
                  aria-selected=${reached.peer.ref.peer === this.#pinned}
                  aria-posinset=${layout.spots.indexOf(reached) + 1}
                  aria-setsize=${layout.spots.length}
                >
                  ${describeSpot(reached, layout)}
                </div>`
              : nothing
          }
        </div>
        ${layout ? renderCentre(layout) : nothing}
      </div>
      <div class="aside">
        ${
          layout && spot
            ? renderSpot(spot, { layout, snapshot, source: this.source })
            : html`<p class="hint">
                Select a peer to see its state: point at it, or use <kbd>←</kbd> <kbd>→</kbd> and
                <kbd>Enter</kbd>.
              </p>`
        }
        ${layout ? renderOverviewLegend(layout, snapshot) : nothing}
      </div>
      <p class="visually-hidden" role="status">${this.#told}</p>
    </div>`;
  }

  get #active(): PeerId | null {
    return this.#hovered ?? (this.#isFocused ? this.#reached : null) ?? this.#pinned;
  }

  #follow(): void {
    this.#stop?.();
    this.#stop = this.isConnected ? this.source?.on('ringchange', this.#onChange) : undefined;
    this.#isStale = true;
  }

  readonly #onChange = (): void => {
    this.#isStale = true;
    this.#frame.request();
  };

  /** Takes a new overview if something may have changed. */
  #look(): void {
    if (this.#isStale) {
      const snapshot = this.source?.snapshot();
      this.#overview = snapshot && isOverview(snapshot) ? snapshot : { peers: [] };
      this.#isStale = false;
    }
    const layout = this.#crowd.lay(this.#overview, this.#size.widthPx);
    this.#layout = layout;
    const isThere = (id: PeerId | null): boolean => id !== null && layout.byId.has(id);
    if (!isThere(this.#hovered)) this.#hovered = null;
    if (!isThere(this.#reached)) this.#reached = null;
    if (!isThere(this.#pinned)) this.#pinned = null;
  }

  #draw(): void {
    if (!this.hasUpdated) return;
    const nowMs = performance.now();
    if (this.#isStale) this.#look();
    const layout = this.#layout;
    const context = this.#context(layout);
    if (layout === undefined || context === null) return;
    const isMotionWelcome = !isStillnessPreferred();
    this.#drawn = this.#motion.advance(layout, { nowMs, isMotionWelcome });
    const active = this.#active;
    paint({
      context,
      layout,
      drawn: this.#drawn,
      ghosts: isMotionWelcome ? this.#motion.ghosts : [],
      nowMs,
      active: active && { id: active, snapshot: this.source?.inspect?.(active) ?? null },
      pinned: this.#pinned,
      palette: this.#colours(nowMs),
    });
    if (!this.#motion.isStill) this.#frame.request();
    this.#tell(layout);
    if (nowMs - this.#wordsMs < WORDS_MS) return;
    this.#wordsMs = nowMs;
    this.requestUpdate();
  }

  #context(layout: Layout | undefined): CanvasRenderingContext2D | null {
    const canvas = this.renderRoot.querySelector('canvas');
    const context = canvas?.getContext('2d') ?? null;
    if (!canvas || !context || !layout) return null;
    const { sizePx } = layout.stage;
    const scale = windowOf(this).devicePixelRatio;
    const size = Math.round(sizePx * scale);
    if (canvas.width !== size) {
      canvas.width = size;
      canvas.height = size;
      canvas.style.width = `${sizePx}px`;
      canvas.style.height = `${sizePx}px`;
    }
    context.setTransform(scale, 0, 0, scale, 0, 0);
    return context;
  }

  /** A canvas keeps its colours, and a source that stands still causes no new drawing. */
  readonly #onSchemeChange = (): void => {
    this.#paletteMs = -Infinity;
    this.#frame.request();
  };

  #colours(nowMs: number): Palette {
    const probe = this.renderRoot.querySelector<HTMLElement>('.probe');
    if (this.#palette && (nowMs - this.#paletteMs < PALETTE_MS || !probe)) return this.#palette;
    if (!probe) throw new Error('<ring-overview> must be rendered before its colours are read');
    this.#paletteMs = nowMs;
    this.#palette = readPalette(probe);
    return this.#palette;
  }

  /** Announces only changes in the number of rings; all other details are available on request. */
  #tell(layout: Layout): void {
    if (this.#tellTimer !== undefined || this.#sentence(layout) === this.#told) return;
    this.#tellTimer = setTimeout(() => {
      this.#tellTimer = undefined;
      if (this.#layout) this.#told = this.#sentence(this.#layout);
      this.requestUpdate();
    }, TELL_MS);
  }

  #sentence(layout: Layout): string {
    return `${describeRings(layout)} of ${layout.spots.length} peers.`;
  }

  readonly #onPointerMove = (event: PointerEvent): void => {
    if (event.pointerType === 'touch') return; // A finger does not hover; a tap selects.
    this.#hover(this.#peerNear(event));
  };

  readonly #onPointerLeave = (): void => this.#hover(null);

  readonly #onClick = (event: MouseEvent): void => {
    // Assistive technology clicks on the option itself, without coordinates.
    const isOption = (event.target as Element).closest('[role=option]');
    const peer = isOption ? this.#reached : this.#peerNear(event);
    this.#reached = peer ?? this.#reached;
    this.#pin(peer === this.#pinned ? null : peer);
  };

  readonly #onKeyDown = (event: KeyboardEvent): void => {
    if (event.altKey || event.ctrlKey || event.metaKey) return; // A shortcut of the browser.
    const spots = this.#layout?.spots ?? [];
    const from = spots.findIndex(({ peer }) => peer.ref.peer === this.#reached);
    const next = indexAfterKey(event.key, spots.length, from);
    if (next !== undefined) {
      this.#reached = spots[next]?.peer.ref.peer ?? null;
      this.#hovered = null; // The position of the mouse no longer matters.
    } else if (event.key === 'Enter' || event.key === ' ') {
      this.#pin(this.#reached === this.#pinned ? null : this.#reached);
    } else if (event.key === 'Escape' && this.#pinned !== null) this.#pin(null);
    else return;
    event.preventDefault();
    this.requestUpdate();
  };

  readonly #onFocus = (): void => {
    this.#isFocused = true;
    this.#reached ??= this.#pinned ?? this.#layout?.spots[0]?.peer.ref.peer ?? null;
    this.requestUpdate();
  };

  readonly #onBlur = (): void => {
    this.#isFocused = false;
    this.requestUpdate();
  };

  #hover(peer: PeerId | null): void {
    if (peer === this.#hovered) return;
    this.#hovered = peer;
    this.requestUpdate();
  }

  #pin(peer: PeerId | null): void {
    if (peer === this.#pinned) return;
    this.#pinned = peer;
    const ref = peer === null ? null : (this.#layout?.byId.get(peer)?.peer.ref ?? null);
    this.dispatchEvent(new PeerSelectEvent(ref));
    this.requestUpdate();
  }

  #peerNear(event: MouseEvent): PeerId | null {
    return peerNear(event, this.renderRoot.querySelector('canvas'), this.#drawn, REACH_PX) ?? null;
  }
}

function renderCentre(layout: Layout): TemplateResult {
  const { spots, rings, branchCount, mergingCount } = layout;
  if (spots.length === 0) {
    return html`<div class="centre" part="centre">
      <p><strong>No peers</strong><span>The ring is empty</span></p>
    </div>`;
  }
  const isMany = rings.filter(({ core }) => core.length > 1).length > 1;
  return html`<div class="centre" part="centre">
    <p>
      <strong>${spots.length}</strong> <span>${spots.length === 1 ? 'peer' : 'peers'}</span>
      <span class=${isMany ? 'many' : ''}>${describeRings(layout)}</span>
      ${branchCount > 0 ? html`<span>${branchCount} on branches</span>` : nothing}
      ${mergingCount > 0 ? html`<span class="merge">${mergingCount} merging</span>` : nothing}
    </p>
  </div>`;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-overview': RingOverviewElement;
  }
}
