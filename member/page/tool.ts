import {
  MEMBER_HOST,
  ROLLBACKS,
  type Joined,
  type MemberHost,
} from '../../src/api/lifecycle/member-host.ts';
import { Tabring, TabringError, type PeerId } from '../../src/index.ts';
import { restore, SnapshotError } from '../../src/snapshots/index.ts';
import { healthOf } from './health.ts';
import { CONTINUE_FAILURE_HANDLER, CONTINUE_HANDLER, REPORT_NAME, type Report } from './report.ts';
import { backupTool, required, serveTool } from './serve-tool.ts';
import { SNAPSHOT_PATH, type Tool } from './tool-contract.ts';

/* The page of the subcommands. It does nothing until the command calls one of its methods. */

/** A peer that has just joined hears within this time which peers are missing, and since when. */
const NEWS_MS = 5_000;

const NOBODY_ONLINE = 'no browser that keeps its data is online';

/** A peer that is restarting answers no request. */
const ASK_MS = 2_000;

let joined: Joined | null = null;
let joinedMs = 0;

const host: MemberHost = async (options, join) => {
  joined = await join(options);
  return joined.ring;
};

/** An open network has no such option: an undefined one is refused. */
function secretOption(secret: string | Uint8Array | undefined): { secret?: string | Uint8Array } {
  return secret === undefined ? {} : { secret };
}

const tool: Tool = {
  ...backupTool(() => required(joined).ring),

  async join({ secret: given, ...connection }) {
    const secret = typeof given === 'object' ? Uint8Array.from(given) : given;
    await new Promise((resolve, reject) => {
      const onObstacle = (error: TabringError): void => {
        // The command ends the browser, and with it the join.
        if (error.code === 'data-away') reject(new TabringError(error.code, NOBODY_ONLINE));
      };
      const options = {
        ...connection,
        ...secretOption(secret),
        label: 'tabring-member',
        onObstacle,
      };
      Tabring.join({ ...options, role: 'guest' }).then(resolve, reject);
    });
    joinedMs = performance.now();
  },

  async health() {
    const health = await healthOf(required(joined));
    const leftMs = joinedMs + NEWS_MS - performance.now();
    if (health.blockedShare === 0 || leftMs <= 0) return health;
    await new Promise(resolve => setTimeout(resolve, leftMs));
    return healthOf(required(joined));
  },

  async askToContinue(peer, lineage) {
    await required(joined).ring.request(peer as PeerId, lineage, { handler: CONTINUE_HANDLER });
  },

  async continueFailure(peers, lineage) {
    const { ring } = required(joined);
    const options = { handler: CONTINUE_FAILURE_HANDLER, timeoutMs: ASK_MS };
    // A peer that does not answer may be at work. One of 0.9.0 has no such handler.
    const answers = await Promise.allSettled(
      peers.map(peer => ring.request(peer as PeerId, lineage, options)),
    );
    const values = answers.map(answer => answer.status === 'fulfilled' && answer.value);
    return values.find(value => typeof value === 'string') ?? null;
  },

  async resolve(peers) {
    const reports = required(joined).ring.partition(ROLLBACKS);
    await Promise.all(peers.map(peer => reports.delete(peer)));
  },

  async restore({ secret, ...others }) {
    const request = { ...others, ...secretOption(secret) };
    const { lineage } = await restore(snapshotBytes, request).catch((error: unknown) => {
      if (!(error instanceof SnapshotError && error.code === 'same-network')) throw error;
      const text = `The snapshot is of this network. Restore it under another name or secret, or pass --replace to discard all writes since the backup.`;
      throw new SnapshotError(error.code, text);
    });
    return lineage;
  },
};

async function* snapshotBytes(): AsyncGenerator<Uint8Array> {
  for (let query = '?start'; ; query = '') {
    const response = await fetch(SNAPSHOT_PATH + query, { cache: 'no-store' });
    if (!response.ok) throw new Error('the command could not read the snapshot');
    const bytes = new Uint8Array(await response.arrayBuffer());
    if (bytes.length === 0) return;
    yield bytes;
  }
}

Reflect.set(window, MEMBER_HOST, host);
serveTool(tool);
(Reflect.get(window, REPORT_NAME) as (json: string) => void)(
  JSON.stringify({ type: 'began' } satisfies Report),
);
