import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../texts/direction.ts';
import type { ReplicaSnapshot, RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { Tabring } from '../../api/tabring.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { RingSource } from '../ring-overview/ring-source.ts';
import { BaseElement } from '../shared/base-element.ts';
import { customElement } from '../shared/custom-element.ts';
import { factStyles } from '../shared/facts.ts';
import { followText } from '../shared/follow-text.ts';
import { peerColour } from '../shared/names.ts';
import { peerNear } from '../shared/nearest.ts';
import { stageStyles } from '../shared/stage.styles.ts';
import { theme } from '../shared/theme.ts';
import { Announcer } from './announcer.ts';
import { keyReplicas } from './key-replicas.styles.ts';
import { peerAfterKey } from './keyboard.ts';
import { ringModel, type RingModel } from './model.ts';
import { MotionController } from './motion-controller.ts';
import { PeerSelectEvent } from './peer-select-event.ts';
import { renderCentre } from './render-centre.ts';
import { renderDetails } from './render-details.ts';
import { renderLegend } from './render-legend.ts';
import { renderPeers } from './render-peers.ts';
import { renderEmpty, renderGhosts, renderRing } from './render-ring.ts';
import { ReplicasController } from './replicas-controller.ts';
import { drawing } from './ring-drawing.styles.ts';
import { styles } from './ring-view.styles.ts';
import { RecoveryController } from './recovery-controller.ts';
import { composeScene, targetPlaces, type Scene } from './scene.ts';
import { SizeController } from './size-controller.ts';
import { SnapshotController } from './snapshot-controller.ts';
import { SourceController } from './source-controller.ts';
import { stageFor, type Stage } from './stage.ts';
import { SurveyController } from './survey-controller.ts';

/** Maximum distance of the pointer from the dot that it selects. */
const REACH_PX = 26;
/** Length of the longest word of a peer's name. */
const NAME_LENGTH = 5;

/**
 * Draws a ring as one peer sees it: all peers on the circle by position, the pointers between neighbours, this peer's
 * links with their transport, its fingers and range, and the replicas of one key. In compact placement it marks the owners of
 * the replicas, and the peers with a standby copy. Branches are drawn off the circle with the pointer to their
 * successor, and suspected peers are marked. Lost peers that are remembered for a merge are on a circle of their own
 * inside, from which a merge brings them back. The number in the centre counts open tabs, and no adopted peers.
 *
 * @summary A live picture of the ring.
 * @slot invite - Shown in the middle while this peer is alone, instead of the built-in text.
 * @event {PeerSelectEvent} peerselect - A peer was selected by a click, Enter or Space, or deselected.
 * @csspart stage - The container of the drawing.
 * @csspart ring - The drawing itself.
 * @csspart centre - The text in the centre of the circle.
 * @csspart peers - The group of all peers.
 * @csspart peer - One peer; this one has the part `self` as well.
 * @csspart label - The name beside a peer.
 * @csspart range - The arc of identifiers for which this peer is responsible.
 * @csspart successor - A pointer to a successor.
 * @csspart predecessor - A pointer to a predecessor.
 * @csspart finger - A routing shortcut.
 * @csspart link - A link that is not a routing shortcut.
 * @csspart transport - The name of a link's transport, where there is room for it.
 * @csspart strand - The inner circle of lost peers that are remembered for a merge.
 * @csspart owner - The mark of a peer that owns the replicas, in compact placement.
 * @csspart standby - The mark of a peer that has a standby copy.
 * @csspart replica - The pin of one replica of the key.
 * @csspart details - The panel about one peer.
 * @csspart facts - The disclosure with the technical details of that peer.
 * @csspart legend - The legend of lines and dots.
 * @cssprop --tabring-surface - Background of the drawing.
 * @cssprop --tabring-ink - Text.
 * @cssprop --tabring-muted - Secondary text and lines.
 * @cssprop --tabring-line - Borders and thin lines.
 * @cssprop --tabring-self - This peer and its range. By default they have the colour in its name.
 * @cssprop --tabring-peer - The ring and the other peers. By default each peer has the colour in its name.
 * @cssprop --tabring-finger - Routing shortcuts.
 * @cssprop --tabring-branch - Branches of the ring.
 * @cssprop --tabring-suspect - Suspected peers.
 * @cssprop --tabring-merge - A merge with another ring.
 * @cssprop --tabring-focus - The focus indicator.
 */
@customElement('ring-view')
export class RingView extends BaseElement {
  static override styles = [theme, english, factStyles, stageStyles, drawing, keyReplicas, styles];

  /** The key whose replicas are marked; empty for none. */
  @property() key = '';

  /** A snapshot to draw instead of a live ring's: for simulated rings. */
  @property({ attribute: false }) snapshot?: RingSnapshot;

  /** Replicas to mark together with `snapshot`, in order of their index. */
  @property({ attribute: false }) replicas?: readonly ReplicaSnapshot[];

  readonly #live = new SnapshotController(this, {
    onRing: ring => (this.#survey.ring = ring),
    onSnapshot: snapshot => {
      this.#survey.notice(snapshot);
      this.#replicasOfKey.poke();
    },
  });
  readonly #survey = new SurveyController(this, () => this.#live.refresh());
  readonly #replicasOfKey = new ReplicasController(this);
  readonly #size = new SizeController(this);
  readonly #motion = new MotionController(this);
  readonly #given = new SourceController(this);
  readonly #recovery = new RecoveryController(this);
  readonly #announcer = new Announcer(this);

  #model: RingModel | undefined;
  #scene: Scene | undefined;
  #stage: Stage = stageFor({ widthPx: 0, peerCount: 1, nameLength: NAME_LENGTH });
  #hovered: PeerId | undefined;
  #focused: PeerId | undefined;
  #pinned: PeerId | undefined;
  #reachable: PeerId | undefined;
  /** The peer that gets the focus after this update, in place of a focused peer that has left. */
  #heir: PeerId | undefined;

  /** The ring to draw; by default that of the enclosing `<tab-ring>`. */
  @property({ attribute: false })
  get ring(): Tabring | undefined {
    return this.#live.ring;
  }
  set ring(ring: Tabring | undefined) {
    this.#live.own = ring;
  }

  /**
   * A source to draw instead of the enclosing ring: another `Tabring`, or a `SimulatedRing` (of
   * `tabring/elements/simulation`), which is drawn as a whole.
   */
  @property({ attribute: false })
  get source(): RingSource | undefined {
    return this.#given.source ?? this.#live.ring;
  }
  set source(source: RingSource | undefined) {
    const isRing = source !== undefined && isTabring(source);
    this.#live.own = isRing ? source : undefined;
    this.#given.source = isRing ? undefined : source;
  }

  protected override willUpdate(): void {
    const snapshot = this.#shown;
    const isLive = snapshot !== undefined && snapshot === this.#live.snapshot;
    this.#replicasOfKey.watch(isLive ? this.#live.ring : undefined, this.key);
    const replicas = isLive ? this.#replicasOfKey.replicas : this.replicas;
    this.#recovery.observe(
      snapshot?.suspected ?? [],
      new Set(snapshot?.links.filter(link => link.state === 'open').map(link => link.peer)),
    );
    const { cleared } = this.#recovery;
    this.#model = snapshot?.self ? ringModel(snapshot, { replicas, cleared }) : undefined;
    this.#announcer.observe(this.#model);
    this.#stage = stageFor({
      widthPx: this.#size.widthPx,
      peerCount: this.#model?.peers.length ?? 1,
      nameLength: NAME_LENGTH,
    });
    this.#forgetDeparted();
    const targets = this.#model ? targetPlaces(this.#model, this.#stage) : new Map();
    const places = this.#motion.aim(targets);
    this.#scene =
      this.#model &&
      composeScene(this.#model, { stage: this.#stage, places, active: this.#active });
  }

  protected override updated(): void {
    const heir = this.#heir;
    this.#heir = undefined;
    if (heir !== undefined) this.#focusPeer(heir);
  }

  protected override render(): TemplateResult {
    const model = this.#model;
    const scene = this.#scene;
    const snapshot = this.#shown;
    if (this.#given.isOverview) return this.#renderOverview();
    const peer = model?.peers.find(({ ref }) => ref.peer === this.#active) ?? model?.self;
    // The listeners are not on the SVG element: in Chromium the Tab key stops at an SVG that listens to focus.
    const colour = model?.self ? `--_own-self: ${followText(peerColour(model.self.ref.peer))}` : '';
    return html`<div class="layout" .style=${colour}>
      <div
        class="stage"
        part="stage"
        @pointermove=${this.#onPointerMove}
        @pointerleave=${this.#onPointerLeave}
        @click=${this.#onClick}
        @keydown=${this.#onKeyDown}
        @focusin=${this.#onFocusIn}
        @focusout=${this.#onFocusOut}
      >
        ${this.#renderDrawing()}
        ${renderCentre(snapshot, { model, stage: this.#stage, joinState: this.#live.joinState })}
      </div>
      ${
        model && scene && peer
          ? html`<div class="aside">
              ${renderDetails(peer, model)}${renderLegend(model, scene)}
            </div>`
          : nothing
      }
      <p class="visually-hidden" role="status">${this.#announcer.text}</p>
    </div>`;
  }

  /** Renders a whole ring by a separate element, which the page imports if it needs it. Its events are forwarded. */
  #renderOverview(): TemplateResult {
    return html`<ring-overview
      exportparts="stage, centre, details, legend"
      .source=${this.#given.source}
      @peerselect=${(event: PeerSelectEvent) => this.dispatchEvent(new PeerSelectEvent(event.peer))}
      >Import tabring/elements/simulation to draw a simulated ring.</ring-overview
    >`;
  }

  #renderDrawing(): TemplateResult {
    const stage = this.#stage;
    const { widthPx, heightPx } = stage;
    const scene = this.#scene;
    const options = {
      stage,
      active: this.#active,
      reachable: this.#reachable,
      pinned: this.#pinned,
    };
    const isDimmed = (scene?.replicas.length ?? 0) > 0;
    const status = this.#shown?.status ?? this.#live.joinState ?? '';
    return html`<svg
      class="ring ${status} ${isDimmed ? 'with-key' : ''}"
      part="ring"
      width=${widthPx}
      height=${heightPx}
      viewBox="${-widthPx / 2} ${-heightPx / 2} ${widthPx} ${heightPx}"
      role="presentation"
    >
      ${
        scene
          ? [
              renderRing(scene, { ...options, isMerging: this.#model?.snapshot.merging !== null }),
              renderGhosts(this.#motion.ghosts, stage),
              renderPeers(scene, options),
            ]
          : renderEmpty(stage, status === 'joining')
      }
    </svg>`;
  }

  /** The snapshot of the peer whose view is drawn. */
  get #shown(): RingSnapshot | undefined {
    if (this.#given.source) return this.#given.snapshot;
    return this.snapshot ?? this.#live.snapshot;
  }

  /** The peer whose details are shown; if undefined, those of this peer are shown. */
  get #active(): PeerId | undefined {
    return this.#hovered ?? this.#focused ?? this.#pinned;
  }

  #forgetDeparted(): void {
    const peers = this.#model?.peers ?? [];
    // Not every browser fires an event when the focused element is removed.
    if (peers.length === 0) this.#focused = undefined;
    const isThere = (id: PeerId | undefined): boolean => peers.some(({ ref }) => ref.peer === id);
    if (!isThere(this.#hovered)) this.#hovered = undefined;
    if (!isThere(this.#pinned)) this.#pinned = undefined;
    if (!isThere(this.#reachable)) {
      const heir = this.#heirOf(this.#reachable) ?? this.#model?.self?.ref.peer;
      if (this.#focused !== undefined) this.#heir = heir;
      this.#reachable = heir;
    }
  }

  /** The next peer clockwise from the last place of a departed one. */
  #heirOf(departed: PeerId | undefined): PeerId | undefined {
    const before = this.#scene?.peers.map(({ peer }) => peer.ref.peer) ?? [];
    const place = before.findIndex(id => id === departed);
    if (place < 0) return undefined;
    const after = [...before.slice(place), ...before.slice(0, place)];
    return after.find(id => this.#model?.peers.some(({ ref }) => ref.peer === id));
  }

  readonly #onPointerMove = (event: PointerEvent): void => {
    if (event.pointerType === 'touch') return; // A finger does not hover; a tap selects.
    this.#hover(this.#peerNear(event));
  };

  readonly #onPointerLeave = (): void => this.#hover(undefined);

  readonly #onClick = (event: MouseEvent): void => {
    // Assistive technology clicks on the option itself, without coordinates.
    const option = (event.target as Element).closest('[data-peer]');
    const peer = option ? (option.getAttribute('data-peer') as PeerId) : this.#peerNear(event);
    this.#pin(peer === this.#pinned ? undefined : peer);
    if (peer !== undefined) this.#focusPeer(peer);
  };

  readonly #onKeyDown = (event: KeyboardEvent): void => {
    if (!(event.target as Element).matches('[data-peer]')) return; // A link in the centre handles its own keys.
    if (event.altKey || event.ctrlKey || event.metaKey) return; // A shortcut of the browser.
    const next = peerAfterKey(event.key, this.#model?.peers ?? [], this.#focused);
    if (next !== undefined) {
      this.#hover(undefined); // The position of the mouse no longer matters.
      this.#focusPeer(next);
    } else if (event.key === 'Enter' || event.key === ' ') {
      this.#pin(this.#focused === this.#pinned ? undefined : this.#focused);
    } else if (event.key === 'Escape' && this.#pinned !== undefined) this.#pin(undefined);
    else return;
    event.preventDefault();
  };

  readonly #onFocusIn = (event: FocusEvent): void => {
    const id = (event.target as Element).getAttribute('data-peer');
    const peer = this.#model?.peers.find(({ ref }) => ref.peer === id);
    if (peer === undefined) return;
    this.#focused = peer.ref.peer;
    this.#reachable = peer.ref.peer;
    this.requestUpdate();
  };

  readonly #onFocusOut = (): void => {
    if (this.#heir !== undefined) return; // The focused peer was removed during an update.
    this.#focused = undefined;
    this.requestUpdate();
  };

  #hover(peer: PeerId | undefined): void {
    if (peer === this.#hovered) return;
    this.#hovered = peer;
    this.requestUpdate();
  }

  #pin(peer: PeerId | undefined): void {
    if (peer === this.#pinned) return;
    this.#pinned = peer;
    const chosen = this.#model?.peers.find(({ ref }) => ref.peer === peer);
    this.dispatchEvent(new PeerSelectEvent(chosen?.ref ?? null));
    this.requestUpdate();
  }

  #focusPeer(peer: PeerId): void {
    const options = this.renderRoot.querySelectorAll<SVGElement>('[role=option]');
    for (const option of options) if (option.dataset['peer'] === peer) option.focus();
  }

  #peerNear(event: MouseEvent): PeerId | undefined {
    const dots = this.#scene?.peers.map(({ peer, centre }) => [peer.ref.peer, centre] as const);
    return peerNear(event, this.renderRoot.querySelector('svg.ring'), dots ?? [], REACH_PX);
  }
}

/** Whether the source has the methods of a `Tabring`. */
function isTabring(source: RingSource): source is Tabring {
  return 'survey' in source && 'replicas' in source;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-view': RingView;
  }
}
