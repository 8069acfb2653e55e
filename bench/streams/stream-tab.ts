import { setTimeout as sleep } from 'node:timers/promises';
import { untilTrue } from '../../scripts/lab/processes.ts';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import type { JoinOptions } from '../../src/index.ts';
import type { Calls } from './page/main.ts';
import type { Records } from './records.ts';

const WAIT_MS = 30_000;
/** Faster polling would take processor time from the stream. */
const POLL_MS = 150;

type Result<Name extends keyof Calls> = Awaited<ReturnType<Calls[Name]>>;

/** Drives the page of `page/main.ts`, in any browser. */
export class StreamPage {
  /** The id of its peer, once it has joined. */
  id = '';
  readonly #evaluate: (expression: string) => Promise<unknown>;

  constructor(evaluate: (expression: string) => Promise<unknown>) {
    this.#evaluate = evaluate;
  }

  call<Name extends keyof Calls>(
    name: Name,
    ...args: Parameters<Calls[Name]>
  ): Promise<Result<Name>> {
    return this.#evaluate(`calls.${name}(...${JSON.stringify(args)})`) as Promise<Result<Name>>;
  }

  /** Viewers are guests, so that the store does not depend on them. */
  async join(lab: Lab, role: NonNullable<JoinOptions['role']>): Promise<this> {
    await untilTrue(() => this.#evaluate(`'calls' in window`), Boolean, WAIT_MS);
    this.id = await this.call('join', { network: 'streams', signaling: lab.signaling.url, role });
    return this;
  }

  /** Connects to another page without the ring: by mesh WebRTC, or by a bare data channel. */
  async connect(child: StreamPage, kind: 'mesh' | 'bare'): Promise<void> {
    await this.call('accept', await child.call('answer', await this.call('offer', kind)));
  }

  /** Waits until the viewer's state and figures meet a condition, and returns them. */
  async untilViewer(isMet: (viewer: Result<'viewer'>) => boolean): Promise<Result<'viewer'>> {
    const viewer = await untilTrue(
      () => sleep(POLL_MS).then(() => this.call('viewer')),
      isMet,
      WAIT_MS,
    );
    if (!isMet(viewer)) {
      throw new Error(`${isMet.toString()} is false for ${JSON.stringify(viewer)}`);
    }
    return viewer;
  }

  /** Collects new pictures and sound until they meet a condition. */
  async record(
    isMet: (records: Pick<Records, 'pictures' | 'sounds'>) => boolean,
  ): Promise<Pick<Records, 'pictures' | 'sounds'>> {
    const all: Pick<Records, 'pictures' | 'sounds'> = { pictures: [], sounds: [] };
    const more = async (): Promise<typeof all> => {
      await sleep(POLL_MS);
      const { pictures, sounds } = await this.call('take');
      all.pictures.push(...pictures);
      all.sounds.push(...sounds);
      return all;
    };
    if (isMet(await untilTrue(more, isMet, WAIT_MS))) return all;
    const counts = `${all.pictures.length} pictures and ${all.sounds.filter(({ hz }) => hz > 0).length} sounds`;
    const viewer = JSON.stringify(await this.call('viewer'));
    throw new Error(`${isMet.toString()} is false for ${counts} of ${viewer}`);
  }
}

/** The page in Chromium, in a profile of its own. */
export class StreamTab extends StreamPage {
  readonly tab: Tab;

  private constructor(tab: Tab) {
    super(expression => tab.page.evaluate(expression));
    this.tab = tab;
  }

  static async open(
    browser: TabBrowser,
    path: string,
    context?: TabBrowser['context'],
  ): Promise<StreamTab> {
    return new StreamTab(await browser.openTab(path, context ?? (await browser.newContext())));
  }
}
