import type { RingLog, RingTransaction, RingView } from 'tabring/elements';
import type { PeerId } from 'tabring';
import { ownCommits } from '../frame/own-commits.ts';
import { describeCalls, drawCalls } from './call-chart.ts';
import { CALL_PREFIX } from './crowd.ts';
import { PEER_COUNT_MAX, World, type Figures } from './world.ts';

/** Time that one animation frame may spend on the simulation; the rest is for drawing and input. */
const FRAME_BUDGET_MS = 9;
/** Virtual time between checks of that budget. */
const SLICE_MS = 5;
/** The simulation does not catch up on longer gaps between frames: the tab was hidden or busy. */
const FRAME_MS_MAX = 100;
/** Interval between updates of the figures, so that they can be read. */
const FIGURES_MS = 200;
const STEP_MS = 100;
const CROWD = 50;

export type Find = <T extends Element>(id: string, type: new () => T) => T;

/** The elements of the page that show what happens. */
export interface Shown {
  readonly view: RingView;
  readonly log: RingLog;
  readonly commits: RingTransaction;
}

/** The simulation's page: advances virtual time, and passes the user's actions to the world. */
export class Page {
  readonly #find: Find;
  readonly #view: RingView;
  readonly #log: RingLog;
  readonly #commits: RingTransaction;
  #world: World;
  #chosen: PeerId | undefined;
  #isRunning = true;
  #lastFrameMs: number | undefined;
  #owedMs = 0;
  #figuresMs = -Infinity;
  readonly #pace = { wallMs: 0, virtualMs: 0 };

  constructor(find: Find, { view, log, commits }: Shown) {
    this.#find = find;
    this.#view = view;
    this.#log = log;
    this.#commits = commits;
    log.topics = ['lifecycle', 'ring', 'detector', 'store'];
    view.addEventListener('peerselect', ({ peer }) => {
      this.#chosen = peer?.peer;
      this.showFigures();
    });
    this.#connect();
    this.#world = this.#newWorld();
  }

  get world(): World {
    return this.#world;
  }

  /** Runs the simulation in animation frames. Nothing moves while the page is hidden. */
  start(): void {
    requestAnimationFrame(nowMs => this.#onFrame(nowMs));
  }

  /** Starts over with the form's seed and number of peers. */
  reset(): void {
    this.#world = this.#newWorld();
    this.#chosen = undefined;
    this.#owedMs = 0;
    this.showFigures();
  }

  /** Lets virtual time pass, whether the page is paused or not. */
  advance(durationMs: number): void {
    this.#world.run(durationMs);
    this.showFigures();
  }

  set isRunning(isRunning: boolean) {
    this.#isRunning = isRunning;
    this.#button('play').textContent = isRunning ? 'Pause' : 'Play';
    this.#button('step').disabled = isRunning;
    this.#lastFrameMs = undefined;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  showFigures(): void {
    const { crowd, figures } = this.#world;
    drawCalls(this.#find('calls', SVGSVGElement), crowd, figures.nowMs);
    this.#find('calls-text', HTMLElement).textContent = describeCalls(crowd, figures.nowMs);
    for (const [id, text] of Object.entries(inWords(figures))) {
      this.#find(id, HTMLElement).textContent = text;
    }
    this.#find('figure-rings', HTMLElement).classList.toggle('news', figures.ringCount > 1);
    const isEmpty = figures.peerCount === 0;
    for (const id of [
      'crash-one',
      'crash-many',
      'cut-2',
      'cut-3',
      'freeze',
      'suspect',
      'one-way',
      'transact',
    ]) {
      this.#button(id).disabled = isEmpty;
    }
    this.#button('add').disabled = figures.peerCount + this.#world.expectedCount >= PEER_COUNT_MAX;
    this.#button('heal').disabled = this.#world.isWhole;
    const chosen = this.#chosen && this.#world.simulation.hosts.get(this.#chosen);
    this.#button('crash-one').textContent = chosen?.peer
      ? `Crash peer ${chosen.number}`
      : 'Crash one';
  }

  #button(id: string): HTMLButtonElement {
    return this.#find(id, HTMLButtonElement);
  }

  #connect(): void {
    const on = (id: string, act: (world: World) => void): void => {
      this.#button(id).addEventListener('click', () => {
        act(this.#world);
        this.showFigures();

        // A button that has disabled itself would drop the keyboard's focus.
        if (!this.#button(id).disabled) return;
        const group = this.#button(id).closest('fieldset');
        const next = group?.querySelector<HTMLElement>('button:enabled') ?? this.#button('reset');
        next.focus();
      });
    };
    on('cut-2', world => world.cut(2));
    on('cut-3', world => world.cut(3));
    on('heal', world => world.heal());
    on('one-way', world => world.makeOneWay());
    on('add', world => world.addPeers(CROWD));
    on('crash-one', world => world.crashOne(this.#chosen));
    on('crash-many', world => world.crashMany());
    on('freeze', world => world.freeze());
    on('suspect', world => world.suspectFalsely());
    on('transact', world => world.transact(this.#chosen));
    on('play', () => (this.isRunning = !this.isRunning));
    on('step', () => this.advance(STEP_MS));
    this.#find('turnover', HTMLInputElement).addEventListener('input', () =>
      this.#setTurnover(this.#world),
    );
    const count = this.#find('peer-count', HTMLInputElement);
    count.addEventListener('input', () => {
      this.#find('peer-count-text', HTMLOutputElement).value = count.value;
    });
    this.#find('anew', HTMLFormElement).addEventListener('submit', event => {
      event.preventDefault();
      this.reset();
    });
  }

  #setTurnover({ crowd }: World): void {
    crowd.perMinute = this.#find('turnover', HTMLInputElement).valueAsNumber;
    this.#find('turnover-text', HTMLElement).textContent = String(crowd.perMinute);
  }

  #newWorld(): World {
    const seed = this.#find('seed', HTMLInputElement).valueAsNumber;
    const peerCount = this.#find('peer-count', HTMLInputElement).valueAsNumber;
    const world = new World({ seed, peerCount });
    this.#setTurnover(world);
    this.#view.source = world.ring;
    this.#commits.source = ownCommits(world.ring, CALL_PREFIX);
    this.#log.clear();
    this.#log.source = world;
    return world;
  }

  readonly #onFrame = (nowMs: number): void => {
    this.start();
    const wallMs = Math.min(FRAME_MS_MAX, nowMs - (this.#lastFrameMs ?? nowMs));
    this.#lastFrameMs = nowMs;
    if (this.#isRunning) this.#run(wallMs);
    if (nowMs - this.#figuresMs < FIGURES_MS) return;
    this.#figuresMs = nowMs;
    this.showFigures();
    this.#showPace();
  };

  /** Runs the virtual time that is due. If the frame's budget ends first, the simulation slows down. */
  #run(wallMs: number): void {
    const speed = Number(this.#find('speed', HTMLSelectElement).value);
    this.#owedMs += wallMs * speed;
    const endMs = performance.now() + FRAME_BUDGET_MS;
    this.#pace.wallMs += wallMs;
    while (this.#owedMs > 0 && performance.now() < endMs) {
      const sliceMs = Math.min(SLICE_MS, this.#owedMs);
      this.#world.run(sliceMs);
      this.#owedMs -= sliceMs;
      this.#pace.virtualMs += sliceMs;
    }
    this.#owedMs = Math.min(this.#owedMs, SLICE_MS);
  }

  #showPace(): void {
    const { wallMs, virtualMs } = this.#pace;
    const pace = wallMs > 0 ? virtualMs / wallMs : 0;
    this.#find('figure-speed', HTMLElement).textContent = this.#isRunning
      ? `${pace.toFixed(pace < 1 ? 2 : 1)} ×`
      : 'paused';
    this.#pace.wallMs = 0;
    this.#pace.virtualMs = 0;
  }
}

/** The figures as texts, by the element that shows each. */
function inWords(figures: Figures): Readonly<Record<string, string>> {
  const { peerCount, waitingCount, lastMergeMs, ringCount, isLoopy } = figures;
  return {
    'figure-time': `${(Math.round(figures.nowMs / 100) / 10).toFixed(1)} s`,
    'figure-peers': waitingCount > 0 ? `${peerCount - waitingCount}/${peerCount}` : `${peerCount}`,
    'figure-rings': isLoopy ? `${ringCount} (loopy)` : String(ringCount),
    'figure-branches': String(figures.branchCount),
    'figure-suspicions': String(figures.suspicionCount),
    'figure-messages': figures.messagesPerPeerAndSecond.toFixed(1),
    'figure-merge': lastMergeMs === null ? '–' : `${(lastMergeMs / 1_000).toFixed(2)} s`,
  };
}
