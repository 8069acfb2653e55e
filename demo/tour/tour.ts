import {
  isRetryable,
  type CommitTrace,
  type JoinOptions,
  type PeerId,
  type Tabring,
} from 'tabring';
import type { TabRing } from 'tabring/elements';
import { find } from '../frame/find.ts';
import { onWaitingChange, whyWaiting } from '../frame/waiting.ts';
import { counted, inWords } from '../frame/words.ts';
import { addPeer, type AddedPeer } from './added-peer.ts';
import { describeCommit, hasAllCells, namesOf, Narrator } from './narrator.ts';
import type { Picture } from './picture.ts';

/** With the tab's own peer, there is one for each replica of a key. */
const ADDED_COUNT = 3;
const SPREAD_POLL_MS = 250;
const SPREAD_TIMEOUT_MS = 60_000;

const STEPS = ['add', 'write', 'crash'] as const;
type Step = (typeof STEPS)[number];

/** What a button answers while the page waits for its data. */
const REFUSALS: Readonly<Record<Step, string>> = {
  add: 'No peer was added.',
  write: 'Nothing was changed.',
  crash: 'No peer was crashed.',
};

/** The outcome of the second button. */
export interface Written {
  /** The beginning of a sentence that ends with "committed on 4 peers". */
  readonly subject: string;
  /** Null if the commit was not seen. */
  readonly commit: CommitTrace | null;
}

export interface TourOptions {
  /** The options with which the page's own peer joins. */
  readonly join: JoinOptions;
  readonly picture: Picture;
  /** The key whose replicas are drawn; empty for none. */
  readonly key: string;
  write(ring: Tabring): Promise<Written>;
  /** Registers the page's handlers on an added peer. */
  onAdded?(peer: AddedPeer): Promise<void>;
}

/** The three buttons that add peers to this tab, commit a write among them, and crash one. */
export class Tour {
  readonly #element: TabRing;
  readonly #options: TourOptions;
  readonly #added: AddedPeer[] = [];
  #narrator: Narrator | undefined;
  #runningStep: Step | undefined;
  /** Peers in memory would take a majority of the replicas with them when this tab closes. */
  #hasDisk = false;
  /** The last answer of a button to a press while the page waited. */
  #refusal: string | undefined;

  constructor(element: TabRing, options: TourOptions) {
    this.#element = element;
    this.#options = options;
  }

  start(): void {
    for (const step of STEPS) buttonOf(step).addEventListener('click', () => void this.#run(step));
    onWaitingChange(() => {
      if (find('#narration', HTMLElement).textContent === this.#refusal) say('');
      this.#updateButtons();
    });
    this.#element.addEventListener('ringerror', () => this.#updateButtons());
    this.#element.addEventListener('ringready', ({ ring }) => {
      this.#hasDisk = ring.snapshot().store.kind === 'indexeddb';
      if (!this.#hasDisk) {
        find('#tour-offer', HTMLElement).textContent =
          'Open more tabs. This one has no storage, so it cannot run further peers.';
      }
      say(`This tab is the peer ${namesOf([ring.id])}.`);
      this.#narrator = new Narrator(ring, {
        say: text => {
          if (this.#runningStep !== 'add') say(text); // That step reports its own progress.
        },
        onDeparture: () => this.#options.picture.show('ring'),
      });
      void this.#narrator.run();
      this.#updateButtons();
    });
  }

  #isAvailable(step: Step): boolean {
    if (!this.#element.ring || this.#runningStep || whyWaiting()) return false;
    if (step === 'add') return this.#hasDisk && this.#added.length < ADDED_COUNT;
    return step === 'write' || this.#added.length > 0;
  }

  #updateButtons(): void {
    // A button with `disabled` would lose the keyboard's focus.
    for (const step of STEPS) buttonOf(step).ariaDisabled = String(!this.#isAvailable(step));
    const count = ADDED_COUNT - this.#added.length || ADDED_COUNT;
    buttonOf('add').textContent = `Add ${counted(count, 'peer')}`;
  }

  async #run(step: Step): Promise<void> {
    const why = whyWaiting();
    if (why !== null) {
      this.#refusal = `${REFUSALS[step]} ${why}`;
      return say(this.#refusal);
    }

    const { ring } = this.#element;
    if (!ring || !this.#isAvailable(step)) return;
    const { picture, key } = this.#options;
    this.#runningStep = step;
    this.#updateButtons();
    picture.view.key = key;
    picture.show(step === 'write' ? 'commit' : 'ring');
    try {
      if (step === 'add') await this.#add(ring);
      else if (step === 'write') await this.#write(ring);
      else this.#crash();
    } catch (error) {
      say(inWords(error));
    }
    this.#runningStep = undefined;
    this.#updateButtons();
  }

  async #add(ring: Tabring): Promise<void> {
    while (this.#added.length < ADDED_COUNT) {
      say(`Starting peer ${this.#added.length + 1} of ${ADDED_COUNT} in this tab…`);
      const peer = await addPeer({ ...this.#options.join, mayFound: false });
      this.#added.push(peer);
      await this.#options.onAdded?.(peer);
    }
    const peers = this.#added.map(peer => peer.ring.id);
    say(`${namesOf(peers)} run in this tab. Replicas are moving…`);
    await untilSpread(ring, [ring.id, ...peers]);
    this.#narrator?.noteAdded(peers);
    say(`${namesOf(peers)} run in this tab, and share the replicas.`);
  }

  async #write(ring: Tabring): Promise<void> {
    say('Committing…');
    const { subject, commit } = await this.#options.write(ring);
    this.#narrator?.announce(`${subject} ${commit ? describeCommit(ring, commit) : 'committed.'}`);
  }

  #crash(): void {
    const peer = this.#added.pop();
    if (!peer) return;
    this.#narrator?.noteCrash(peer.ring.id);
    peer.crash();
  }
}

/** Waits until all replicas are active, and none of these peers has more than one for each slot. */
async function untilSpread(ring: Tabring, peers: readonly PeerId[]): Promise<void> {
  const deadlineMs = performance.now() + SPREAD_TIMEOUT_MS;
  while (performance.now() < deadlineMs) {
    if (ring.missing) throw new Error('No replicas can move until the missing peers return.');
    try {
      const members = await ring.survey();
      const { slotCount = 0 } = ring.snapshot().replicas;
      const own = members.filter(({ ref }) => peers.includes(ref.peer));
      if (hasAllCells(ring, members) && own.every(({ cells = 0 }) => cells <= slotCount)) return;
    } catch (error) {
      if (!isRetryable(error)) throw error;
    }
    await new Promise(resolve => setTimeout(resolve, SPREAD_POLL_MS));
  }
  throw new Error('The peers run in this tab, but the replicas have not moved to them yet.');
}

function buttonOf(step: Step): HTMLButtonElement {
  return find(`#tour-${step}`, HTMLButtonElement);
}

function say(text: string): void {
  find('#narration', HTMLElement).textContent = text;
}
