import { Tabring, TabringError, type JoinOptions } from '../../../../src/index.ts';

/**
 * A page that joins the network of its address and holds on to the ring:
 * `?network=…&signaling=…&store=…&localLinks=…`, `&merge=by-hand` to look for no other ring by itself,
 * `&continueAfterMs=…` to go on without the others, `&version=…` of the page, `&secret=…`, `&label=…`, `&role=…`, `&placement=…`,
 * `&replicationDegree=…`, `&mayContinue`, `&afresh` for `mayFound: 'always'`, and `&wait` to leave joining to the test.
 */
declare global {
  interface Window {
    Tabring: typeof Tabring;
    TabringError: typeof TabringError;
    ring: Tabring | undefined;
    /** The code of the error that joining ended with. */
    joinError: string | undefined;
    /** Milliseconds from the beginning of the navigation until the page was on the ring. */
    joinedMs: number | undefined;
    /** Codes of problems and lines of the log. */
    problems: string[];
    lines: string[];
    /** Adds a `<ring-status>` for the ring. */
    showStatus(): Promise<void>;
    /** Adds a `<ring-view>` for the ring. */
    showView(): Promise<void>;
  }
}

const query = new URLSearchParams(location.search);

window.Tabring = Tabring;
window.TabringError = TabringError;
window.problems = [];
window.lines = [];
window.showStatus = async () => {
  const { RingStatusElement } = await import('../../../../src/elements/ring-status/ring-status.ts');
  document.body.append(Object.assign(new RingStatusElement(), { ring: window.ring }));
};
window.showView = async () => {
  const { RingView } = await import('../../../../src/elements/ring-view/ring-view.ts');
  document.body.append(Object.assign(new RingView(), { ring: window.ring }));
};

async function join(): Promise<void> {
  try {
    const ring = await Tabring.join({
      network: query.get('network') ?? 'test',
      signaling: query.get('signaling') ?? undefined,
      localLinks: (query.get('localLinks') ?? undefined) as JoinOptions['localLinks'],
      store: query.get('store') === 'memory' ? 'memory' : 'indexeddb',
      ...(query.has('continueAfterMs') && {
        onMajorityLoss: 'continue',
        continueAfterMs: Number(query.get('continueAfterMs')),
      }),
      ...(query.has('mayContinue') && { mayContinue: true }),
      ...(query.has('afresh') && { mayFound: 'always' }),
      ...(query.has('secret') && { secret: query.get('secret') ?? '' }),
      ...(query.has('label') && { label: query.get('label') ?? '' }),
      ...(query.has('replicationDegree') && {
        replicationDegree: Number(query.get('replicationDegree')),
      }),
      role: (query.get('role') ?? undefined) as JoinOptions['role'],
      placement: (query.get('placement') ?? undefined) as JoinOptions['placement'],
      version: query.get('version') ?? undefined,
      config: query.get('merge') === 'by-hand' ? { merge: { isAutomatic: false } } : undefined,
    });
    window.joinedMs = performance.now();
    ring.on('problem', ({ error }) => window.problems.push(error.code));
    ring.on('outdated', ({ version }) => window.problems.push(`outdated: ${version}`));
    window.ring = ring;
  } catch (error) {
    window.joinError = error instanceof TabringError ? error.code : String(error);
    console.log(`joining failed: ${String(error)}`);
  }
}

if (!query.has('wait')) await join();
