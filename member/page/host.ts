import { MEMBER_HOST, type Joined, type MemberHost } from '../../src/api/member-host.ts';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { CONTROL_NAME, REPORT_NAME, type Control, type Report, type Settings } from './report.ts';

/*
 * Runs in each tab before the page's own scripts, and takes over its `Tabring.join`: so an application's page becomes
 * an always-on peer without a change.
 */

declare const tabringSettings: Settings;

/** Pause between attempts to join: the signaling server, or the network, may be away for long. */
const RETRY_MS = 2_000;
const RETRY_MS_MAX = 30_000;

/** A page that leaves may join again at once, as `<tab-ring>` does when its options change. */
const REJOIN_MS = 1_000;

const send = Reflect.get(window, REPORT_NAME) as (json: string) => void;
const report = (what: Report): void => send(JSON.stringify(what));

const joined = new Set<Joined>();
let joiningCount = 0;

const host: MemberHost = async (options, join) => {
  const { network, signaling, defaultSignaling, secret, degree } = tabringSettings;
  if (options.network !== network) {
    report({
      type: 'problem',
      text: `the page joins "${options.network}", but --network is "${network}"`,
    });
    return (await join(options)).ring;
  }
  const own: JoinOptions = {
    label: 'always-on peer',
    ...options,
    role: 'always-on',
    store: 'indexeddb',
    signaling: signaling ?? options.signaling ?? defaultSignaling,
    secret: secret ?? options.secret,
    replicationDegree: degree ?? options.replicationDegree,
  };
  report({ type: 'began' });
  joiningCount++;
  try {
    return watch(await persevere(() => join(own), options.signal));
  } finally {
    joiningCount--;
  }
};

async function persevere(join: () => Promise<Joined>, signal?: AbortSignal): Promise<Joined> {
  for (let retryMs = RETRY_MS; ; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
    try {
      return await join();
    } catch (error) {
      if (signal?.aborted) throw error;
      report({ type: 'failed', text: error instanceof Error ? error.message : String(error) });
      await new Promise(resolve => setTimeout(resolve, retryMs));
    }
  }
}

function watch(one: Joined): Tabring {
  const { ring } = one;
  joined.add(one);
  // An application's page must not take the role away, for example because no user is signed in.
  ring.setRole = () => {};
  let problem: string | null = null;
  ring.on('problem', ({ error }) => {
    problem = error.message;
    report({ type: 'problem', text: problem });
  });
  ring.on('memoryonly', () =>
    report({ type: 'problem', text: 'this browser cannot store data on disk' }),
  );
  ring.on('statuschange', ({ status }) => {
    if (status !== 'left') return report({ type: 'status', status, id: ring.id });
    joined.delete(one);
    setTimeout(() => {
      if (joined.size + joiningCount > 0) return;
      report({ type: 'ended', text: problem ?? 'it has left the ring' });
    }, REJOIN_MS);
  });
  report({ type: 'status', status: ring.status, id: ring.id });
  return ring;
}

const control: Control = {
  network: tabringSettings.network,
  module: tabringSettings.module,
  space: tabringSettings.space,
  report,
  hasOtherMembers: () => [...joined].some(one => one.hasOtherMembers()),
  async leave(timeoutMs) {
    const signal = AbortSignal.timeout(timeoutMs);
    await Promise.all(
      [...joined].map(({ ring }) => ring.leave({ signal, timeoutMs: 2 * timeoutMs })),
    );
    return !signal.aborted;
  },
};

Reflect.set(window, MEMBER_HOST, host);
Reflect.set(window, CONTROL_NAME, control);
