import { expect } from 'chai';
import { settleConflicts } from '../../src/api/lifecycle/lineage-conflicts.ts';
import type { LineageConflictEvent } from '../../src/api/events.ts';
import { decodeValue, encodeValue } from '../../src/api/arguments.ts';
import type { PeerOp, PeerResult } from '../../src/core/peer/contract.ts';
import type { Bootstrap, Contact, Introduction } from '../../src/runtime/bootstrap/bootstrap.ts';
import { newPageId } from '../../src/runtime/bootstrap/page-id.ts';
import { pageClock } from '../../src/runtime/clock.ts';
import { createMemoryLinks } from '../../src/runtime/link/memory-link.ts';
import type { Link } from '../../src/runtime/link/link.ts';
import { PageSession } from '../../src/runtime/session.ts';
import { OwnStore } from '../../src/runtime/store/own-store.ts';
import { until } from '../support/promises.ts';

/** Meets whom it may meet, and founds where it meets nobody: as a server that forgets its pages. */
class ForgetfulBootstrap implements Bootstrap {
  readonly page = newPageId();
  onLink: ((link: Link) => void) | null = null;
  readonly #others: () => readonly ForgetfulBootstrap[];
  #isMember = false;

  constructor(others: () => readonly ForgetfulBootstrap[]) {
    this.#others = others;
  }

  introduce(): Promise<Introduction> {
    const contacts = this.#contacts();
    return Promise.resolve(
      contacts.length > 0 ? { role: 'joiner', contacts } : { role: 'founder' },
    );
  }

  findMembers(): Promise<readonly Contact[]> {
    return Promise.resolve(this.#contacts());
  }

  setMember(isMember: boolean): void {
    this.#isMember = isMember;
  }

  iceServers(): Promise<readonly RTCIceServer[]> {
    return Promise.resolve([]);
  }

  close(): void {
    this.onLink = null;
  }

  #contacts(): Contact[] {
    return this.#others()
      .filter(other => other !== this && other.#isMember)
      .map(other => ({
        label: other.page,
        page: other.page,
        connect: () => {
          const [ours, theirs] = createMemoryLinks();
          if (other.onLink) other.onLink(theirs);
          else theirs.close();
          return Promise.resolve(ours);
        },
      }));
  }
}

/** A tab: one session after the other, with one store. */
class Tab {
  readonly conflicts: LineageConflictEvent[] = [];
  readonly bootstraps: () => readonly ForgetfulBootstrap[];
  bootstrap!: ForgetfulBootstrap;
  restartCount = 0;
  readonly #network: string;
  readonly #store: OwnStore;
  #session: PageSession | null = null;
  #isOver = false;

  constructor(network: string, bootstraps: () => readonly ForgetfulBootstrap[]) {
    this.#network = network;
    this.bootstraps = bootstraps;
    this.#store = new OwnStore({ network, kind: 'memory' });
  }

  async begin(): Promise<void> {
    this.bootstrap = new ForgetfulBootstrap(this.bootstraps);
    const restart = (): void => {
      if (this.#session === session) void this.#restart();
    };
    const session: PageSession = new PageSession({
      network: this.#network,
      degree: 3,
      slotCount: 16,
      clock: pageClock(),
      iceServers: null,
      config: {
        onLineageConflict: settleConflicts({ onMerge: null, onLineageConflict: null }, event => {
          this.conflicts.push(event as LineageConflictEvent);
        }),
      },
      bootstrap: this.bootstrap,
      store: this.#store,
      onEvent: () => {},
      onAdoption: () => {},
      onHostedChanged: () => {},
      onStoreProblem: error => expect.fail(error.message),
      onStoreRoom: () => {},
      onFatal: error => expect.fail(error.message),
      onRestart: restart,
      onOtherRing: restart,
      onOtherRelease: () => {},
      onTrace: () => {},
    });
    this.#session = session;
    await session.start(AbortSignal.timeout(30_000));
  }

  get founder(): string | null {
    const state = this.#session?.driver?.peer.ring.state;
    return state?.standing === 'member' ? (state.terms?.founder ?? null) : null;
  }

  get id(): string {
    return String(this.#session?.driver?.peer.ring.state.self.peer);
  }

  async call(op: PeerOp): Promise<PeerResult | null> {
    const result = await this.#session?.driver?.call(op, 5_000);
    return result === 'notBegun' ? null : (result ?? null);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#session?.end();
    await this.#store.close();
  }

  async #restart(): Promise<void> {
    const session = this.#session;
    this.#session = null;
    this.restartCount += 1;
    await session?.endKeepingStore();
    if (!this.#isOver) await this.begin();
  }
}

/**
 * Real sessions, stores and links in one page, and a bootstrap that names each of them founder: what
 * the core settles must end in a restart of the one whose network gives way, with an empty store.
 */
describe('two pages that were both told to found their network', function () {
  this.timeout(60_000);

  it('end up in the older one, with what both have stored', async () => {
    let canMeet = false;
    const tabs: Tab[] = [];
    const met = () => (canMeet ? tabs.map(({ bootstrap }) => bootstrap) : []);
    const network = `lineages: ${crypto.randomUUID()}`;
    const [older, younger] = [new Tab(network, met), new Tab(network, met)];
    tabs.push(older, younger);
    try {
      await older.begin();
      const foundedMs = Date.now();
      await until(() => Date.now() > foundedMs + 1); // So that it is the older one.
      await younger.begin();
      const value = (text: string) => encodeValue(text);
      for (const [tab, name] of [
        [older, 'older'],
        [younger, 'younger'],
      ] as const) {
        for (const key of [name, 'both']) {
          const result = await tab.call({ type: 'put', key, value: value(`of ${name}`) });
          expect(result?.type).to.equal('written');
        }
      }
      const { id } = younger;
      await until(() => younger.founder === id); // A page that stood still for long begins anew.
      canMeet = true;
      await until(() => younger.founder === older.id);
      expect(older.founder).to.equal(older.id);
      expect(younger.id, 'its identity stays').to.equal(id);
      expect(younger.restartCount).to.be.above(0);
      for (const tab of tabs) {
        for (const name of ['older', 'younger']) {
          const result = await tab.call({ type: 'get', key: name, isLocal: false });
          const bytes = result?.type === 'value' ? result.value : null;
          expect(bytes && decodeValue(bytes), name).to.equal(`of ${name}`);
        }
      }
      const [conflict, ...others] = younger.conflicts;
      expect(others).to.deep.equal([]);
      expect(conflict).to.include({ key: 'both', mine: 'of younger', theirs: 'of older' });
      expect(older.conflicts).to.deep.equal([]);
    } finally {
      await Promise.all(tabs.map(tab => tab.end()));
    }
  });
});
