import * as v from 'valibot';
import type { MarkStore } from './mark-store.ts';
import { DAILY_MARK_COUNT_MAX, MarkTable, type MarkView } from './mark-table.ts';
import { PREVIOUS_KEEPER } from './mark.ts';
import type {
  Away,
  DropRequest,
  IntroduceRequest,
  MarkedMessage,
  PageRequest,
  RegisterRequest,
  RendezvousAnswer,
  RendezvousRequest,
  Unavailable,
} from './protocol.ts';
import { Rendezvous, RENDEZVOUS_CONFIG, type RendezvousConfig } from './rendezvous.ts';

export type DeskPorts = {
  readonly store: MarkStore;
  /** A steady clock, in ms. */
  now(): number;
  /** The wall clock, in ms since 1970. */
  wallNow(): number;
  random(): number;
  /** A hash as text. The store gets no name of a network, and no address. */
  digestOf(name: string): string;
  /** Sends a message on a page's websocket. */
  send(page: string, message: MarkedMessage): void;
  /** Checks that a page which others could not reach is still there. */
  probe(page: string): void;
  /** The store has failed. */
  onError(error: unknown): void;
};

export type DeskOptions = {
  readonly config?: Partial<RendezvousConfig> | undefined;
  /** The networks that only an always-on peer or a page with a store may found, whatever their marks say. */
  readonly alwaysOn?: readonly string[] | undefined;
};

/** What the server knows of a request. */
export type Circumstances = {
  /** The network has a vault with data. */
  readonly hasVault: boolean;
  /** The visitor's address; null if it is unknown, and so has no limit. */
  readonly address: string | null;
};

export type DeskAnswer = RendezvousAnswer | Unavailable;

/** The payload of `LEAVE` from a page whose data ends with it. A page of 0.9.0 sends none, and may keep its data. */
const dropsData = v.object({ dropsData: v.literal(true) });

const NO_KEEPER: Away = { keeperCount: 0, isCrowd: false, forMs: null };

const FULL = unavailable('full', 'The server has reached its limit of networks.');
const FAILED = unavailable('marks-failed', 'The server cannot read or write its marks.');
const LIMITED = unavailable(
  'full',
  `One address may start at most ${DAILY_MARK_COUNT_MAX} networks a day.`,
);

/**
 * All rules by which a signaling server answers pages. `Rendezvous` knows who is online, and `MarkTable` knows which
 * networks have data. This class does no I/O, so the simulator runs it too.
 *
 * The caller passes only the requests of connected pages, except `drop`. It calls `onGone` when a websocket has ended, and
 * `tidy` about twice a second.
 */
export class Desk {
  readonly #ports: DeskPorts;
  readonly #alwaysOn: ReadonlySet<string>;
  readonly #rendezvous: Rendezvous;
  readonly #marks: MarkTable;
  /** Each page's last request, while it waits for the store. It takes effect only if it is still here afterwards. */
  readonly #waiting = new Map<string, PageRequest>();

  constructor(ports: DeskPorts, { config = {}, alwaysOn = [] }: DeskOptions = {}) {
    this.#ports = ports;
    this.#alwaysOn = new Set(alwaysOn);
    this.#rendezvous = new Rendezvous({ config, random: () => ports.random(), now: ports.now() });
    this.#marks = new MarkTable({
      store: ports.store,
      now: () => ports.now(),
      wallNow: () => ports.wallNow(),
      digestOf: text => ports.digestOf(text),
      onMarked: (page, lineages, standing) => {
        if (standing === 'other') this.#rendezvous.withdraw(page, ports.now());
        ports.send(page, { type: 'MARKED', payload: { lineages } });
      },
      onError: error => ports.onError(error),
    });
  }

  get networkCount(): number {
    return this.#rendezvous.networkCount;
  }

  get memberCount(): number {
    return this.#rendezvous.memberCount;
  }

  async answer(request: RendezvousRequest, circumstances: Circumstances): Promise<DeskAnswer> {
    const network = this.#ports.digestOf(request.network);
    if (request.action === 'drop') return this.#drop(request, network);

    const now = this.#ports.now();
    this.#rendezvous.hear(request.id, now);
    for (const id of this.#rendezvous.report(request, request.failed ?? [], now)) {
      this.#ports.probe(id);
    }

    switch (request.action) {
      case 'introduce':
        return this.#introduce(request, network, circumstances);
      case 'register':
        return this.#register(request, network, circumstances);
      case 'renew': {
        const answer = this.#rendezvous.renew(request, now);
        if (answer.type === 'full') return FULL;
        return answer.type === 'wait' ? answer : { ...answer, lineages: null };
      }
      case 'find':
        return { type: 'members', members: this.#rendezvous.find(request, now) };
      case 'withdraw':
        this.#waiting.delete(request.id);
        this.#rendezvous.withdraw(request.id, now);
        return { type: 'withdrawn' };
      default:
        return request satisfies never;
    }
  }

  /** The page has said something, or has answered a ping. */
  hear(id: string): void {
    this.#rendezvous.hear(id, this.#ports.now());
  }

  /** The page has sent `LEAVE`, with a payload that is not validated yet: it will not return with the data. */
  onLeave(id: string, payload: unknown): void {
    this.expel(id);
    if (v.is(dropsData, payload)) void this.#succeeds(this.#marks.dropPage(id));
  }

  /** The page's websocket has ended. `isGoodbye`: it was closed, and did not break. A frozen page closes it too. */
  onGone(id: string, { isGoodbye }: { readonly isGoodbye: boolean }): void {
    const now = this.#ports.now();
    this.#waiting.delete(id);
    if (isGoodbye) this.#rendezvous.close(id, now);
    else this.#rendezvous.lose(id, now);

    void this.#succeeds(this.#marks.depart(id));
  }

  /** Takes the page off the lists of its network. Its browser stays a keeper. */
  expel(id: string): void {
    this.#waiting.delete(id);
    this.#rendezvous.renounce(id, this.#ports.now());
  }

  tidy(): void {
    this.#rendezvous.tidy(this.#ports.now());
    void this.#marks.tidy();
  }

  async #introduce(
    request: IntroduceRequest,
    network: string,
    { hasVault }: Circumstances,
  ): Promise<DeskAnswer> {
    const { id, holdsStore, isAfresh = false, isAlwaysOn = false, unwritten } = request;

    this.#waiting.set(id, request);
    const view = await this.#viewFor(request, network);
    if (this.#waiting.get(id) !== request) {
      return { type: 'wait', waitMs: RENDEZVOUS_CONFIG.pollMs };
    }
    this.#waiting.delete(id);

    if (unwritten !== undefined && view?.standingOf(unwritten) === 'other') return { type: 'void' };

    // A mark that cannot be read counts as set. Starting afresh ends a mark, but not a vault or the operator's flag.
    const isReserved = this.#alwaysOn.has(request.network);
    const isMarked = view === null || (view.away !== null && !isAfresh);
    const isBarred = !holdsStore && (isMarked || hasVault || (isReserved && !isAlwaysOn));

    const answer = this.#rendezvous.introduce({ ...request, isBarred }, this.#ports.now());
    if (answer.type === 'full') return FULL;

    if (answer.type === 'wait') {
      const { isBarred: isNobodyFit, ...wait } = answer;
      if (!isBarred || !(isNobodyFit || wait.isHolderAway)) return wait;
      if (view === null) return FAILED;

      const away: Away = { ...(view.away ?? NO_KEEPER), ...(isReserved && { isAlwaysOn: true }) };
      return { ...wait, isMarked: true, away, ...(isNobodyFit && { isAlwaysOnAway: true }) };
    }

    if (answer.type === 'found' && isAfresh && !holdsStore && view?.away) {
      const isDeleted = await this.#succeeds(this.#marks.delete(network));
      return isDeleted ? { ...answer, lineages: [] } : FAILED;
    }
    return { ...answer, lineages: view ? view.lineages : null };
  }

  /** Records what the newcomer has lost, and reads the mark. Null if the store fails. */
  async #viewFor({ id, dropped }: IntroduceRequest, network: string): Promise<MarkView | null> {
    try {
      await this.#marks.depart(id); // Asking says that the page is no member any more.
      if (dropped !== undefined) await this.#marks.drop(network, dropped);
      return await this.#marks.view(network);
    } catch (error) {
      this.#ports.onError(error);
      return null;
    }
  }

  async #register(
    request: RegisterRequest,
    network: string,
    { address }: Circumstances,
  ): Promise<DeskAnswer> {
    const { id } = request;
    const claim = request.mark ?? PREVIOUS_KEEPER;
    const list = (): boolean => this.#rendezvous.register(request, this.#ports.now()) === true;

    // A page with data does not wait for the store to be listed.
    let isListed = claim.data === 'kept' && list();
    this.#waiting.set(id, request);
    const mark = await this.#marks.claim(network, { id, address }, claim);

    if (this.#waiting.get(id) === request) {
      this.#waiting.delete(id);
      // Nobody may join, or merge with, a lineage that is about to give way.
      if (mark === 'other') this.#rendezvous.withdraw(id, this.#ports.now());
      else isListed ||= list();
    }

    if (mark === 'failed') return FAILED;
    if (mark === 'limited') return LIMITED;
    return { type: 'registered', isListed, mark };
  }

  async #drop({ network: name, keeper }: DropRequest, network: string): Promise<DeskAnswer> {
    try {
      const hadMark = (await this.#marks.view(network)).away !== null;
      const isFree = await this.#marks.drop(network, keeper);
      if (hadMark && isFree) this.#rendezvous.release(name);
      return { type: 'dropped' };
    } catch (error) {
      this.#ports.onError(error);
      return FAILED;
    }
  }

  /** Reports a failure of the store. The mark then stays as it is. */
  async #succeeds(change: Promise<void>): Promise<boolean> {
    try {
      await change;
      return true;
    } catch (error) {
      this.#ports.onError(error);
      return false;
    }
  }
}

function unavailable(code: Unavailable['code'], message: string): Unavailable {
  return { type: 'unavailable', code, message };
}
