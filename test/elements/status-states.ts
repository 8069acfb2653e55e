import type { Conflict } from '../../src/api/conflicts/conflict.ts';
import { TabringError, type TabringErrorCode } from '../../src/core/kernel/errors.ts';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import type { VaultSnapshot } from '../../src/index.ts';
import type { FakeRing } from './fake-ring.ts';

type Story = (ring: FakeRing) => void;

const ID = '3f2b8c1e-9a47-4d15-b6e0-7c2d91a85f34';
const COPY = { ageMs: 3_600_000, lackingShare: 0 };

function miss(...labels: (string | null)[]): Story {
  const peers = labels.map((label, i) => {
    const id = (label === 'Vault' ? 'vault-1' : `peer${i}`) as PeerId;
    return { id, label, sinceMs: 0 };
  });
  return ring => {
    ring.missing = { reason: 'majority', peers, canContinue: true, copy: COPY };
    ring.change(ring.state);
  };
}

function vault(status: VaultSnapshot['status'], more: Partial<VaultSnapshot> = {}): Story {
  const shown = { status, peer: null, runner: null, cause: null, ...more };
  return ring => ring.change({ ...ring.state, vault: shown });
}

function problem(code: TabringErrorCode, cause?: string): Story {
  return ring => ring.problem(new TabringError(code, 'the message for developers', { cause }));
}

const leave: Story = ring => ring.change({ ...ring.state, status: 'left' });
const waitLong: Story = ring => ring.passTime();

const proceed: Story = ring => {
  ring.lineage = { id: '2/continuer', isContinuation: true };
  problem('no-majority')(ring);
  ring.dispatchEvent(new Event('lineagechange'));
};

const pressForGood: Story = ring => {
  ring.asTabring.continueWithout = () => new Promise(() => {});
  const shown = [...document.querySelectorAll('ring-status')];
  const { shadowRoot } = shown.find(element => element.ring === ring.asTabring)!;
  shadowRoot!.querySelector<HTMLElement>('[part=continue-for-good]')!.click();
};

const row = (list: string) => ({ id: ID, title: 'Paint', list });
const OF_ROW = { kind: 'row', key: ID, collection: 'cards', fields: ['list'] } as const;
const CONFLICTS: Conflict[] = [
  { ...OF_ROW, id: '1', kept: row('Doing'), other: row('Done'), base: row('To do') },
  { id: '2', kind: 'key', key: 'motto', fields: [], kept: 'Go', other: undefined, base: 'Wait' },
];

const LOST = [vault('unusable', { cause: 'the server no longer has its log' }), miss('Vault')];

/** What `<ring-status>` shows at first, as `status line | sentence`, and the steps that lead there. */
export const STATES: readonly (readonly [shown: string, ...steps: Story[]])[] = [
  ['Waiting | Ask Ann to open this page.', miss('Ann', 'Ann')],
  ['Waiting | Ask Ann and <b>Bob</b> to open this page.', miss('Ann', '<b>Bob</b>')],
  ['Waiting | Waiting for 2 other browsers to open this page.', miss('Ann', null)],
  ['Waiting | Waiting for the device that keeps the data…', miss('always-on peer')],
  ['Waiting | Some stored data is damaged.', miss()],
  ['Continuing without the others | Working on a separate copy.', proceed],
  [
    'Connected | Keep this page open while the data is transferred.',
    vault('starting', { progress: 0.4 }),
  ],
  ['Waiting | Waiting for the data on the server.', vault('running'), miss('Vault')],
  ['Not connected | The server is not available, so this page keeps trying.', vault('away')],
  [
    'Not connected | The server is not available, so this page keeps trying.',
    vault('away'),
    miss('Vault'),
    waitLong,
  ],
  [
    'Connected | The storage on the server is full, so delete something to make room.',
    vault('full'),
  ],
  ['Not connected | The server has lost some or all of the data.', ...LOST],
  [
    'Waiting | Keep this page open while the data on the server is repaired.',
    ...LOST,
    pressForGood,
    vault('starting', { progress: 0.7 }),
  ],
  [
    'Not connected | This link no longer works, so export your data and get a new link.',
    vault('unusable', { cause: 'somebody has changed or deleted it', hasRival: true }),
    miss('Vault'),
  ],
  ['Disconnected | This link is no longer valid.', ...LOST, problem('secret-changed'), leave],
  [
    'Disconnected | This link is no longer valid.',
    ring => ring.change({ ...ring.state, status: 'left', endedBy: 'secret-changed' }),
  ],
  [
    'Connected | The server has no room for a file.',
    problem('store-full', 'vault-files'),
    vault('running'),
  ],
  ['Disconnected | The data has been deleted.', ...LOST, problem('vault-deleted'), leave],
  ['Disconnected | Reload the page to see the latest data.', miss('Ann'), leave],
  [
    'Connected to the others | The signaling server does not answer.',
    problem('signaling-unreachable'),
  ],
  ['Connected | The data was put back to a backup.', problem('store-retired', 'restored')],
  ['Connected | Some changes may be missing.', problem('store-retired', 'merged')],
  ['Connected | 2 items were changed in two places.', ring => ring.setConflicts(CONFLICTS)],
];
