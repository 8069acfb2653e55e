import { expect } from 'chai';
import { TabringError } from '../../src/core/kernel/errors.ts';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { RingStatusElement } from '../../src/elements/index.ts';
import type { VaultSnapshot } from '../../src/index.ts';
import { FakeRing } from './fake-ring.ts';
import { all, one, Playground, textOf, update } from './helpers.ts';

const VAULT = { id: 'vault-1' as PeerId, label: 'Vault', sinceMs: 0, presentMs: 0 };
const ANN = { ...VAULT, id: 'ann' as PeerId, label: 'Ann' };
const AWAY = 'The server is not available, so this page keeps trying.';

describe('the vault in <ring-status>', () => {
  const page = new Playground(360);
  let ring: FakeRing;
  let element: RingStatusElement;

  beforeEach(async () => {
    ring = new FakeRing();
    element = await page.show(new RingStatusElement(), { ring: ring.asTabring });
  });

  async function become(status: VaultSnapshot['status'], ...peers: (typeof VAULT)[]) {
    const cause = status === 'away' || status === 'unusable' ? 'the cause' : null;
    ring.missing = peers.length > 0 ? { reason: 'majority', peers, canContinue: true } : null;
    const peer = status === 'running' || status === 'full' ? VAULT.id : null;
    ring.change({ ...ring.state, vault: { status, peer, runner: null, cause } });
    await update(element);
  }

  /** Lets the wait last, and opens the disclosure of its message. */
  async function waitAndOpen(): Promise<void> {
    ring.passTime();
    one(await update(element), '.waiting > details > summary').click();
  }

  const text = (): string => [...element.shadowRoot!.children].map(textOf).join(' ');
  const titles = (): string[] => all(element, 'strong').map(textOf);
  const buttons = (): string[] =>
    all(element, 'button')
      .filter(button => button.checkVisibility())
      .map(textOf);

  it('is not mentioned while no key waits for it', async () => {
    for (const status of ['starting', 'running'] as const) {
      await become(status);
      expect(text()).to.equal('Connected');
    }
  });

  it('shows the progress of a long download', async () => {
    const vault = { status: 'starting', peer: null, runner: null, cause: null } as const;
    ring.change({ ...ring.state, vault: { ...vault, progress: 0.4 } });
    await update(element);
    expect(titles()).to.deep.equal(['Keep this page open while the data is transferred.']);
    expect(one(element, 'progress')).to.include({ value: 0.4, max: 1 });
    await become('running');
    expect(all(element, 'progress')).to.have.length(0);
  });

  for (const [status, title, offered] of [
    [
      'starting',
      'Keep this page open while the data is transferred.',
      ['Continue without the server'],
    ],
    ['running', 'Waiting for the data on the server.', ['Continue without the server']],
    ['away', AWAY, ['Continue without the server']],
    ['unusable', 'The server has lost some or all of the data.', ['Continue for good']],
  ] as const) {
    it(`is no missing browser while it is ${status}`, async () => {
      await become(status, VAULT, ANN);
      expect(titles()).to.deep.equal([title]);
      await waitAndOpen();
      expect(buttons()).to.deep.equal(offered);
      expect(all(element, 'button').map(textOf), 'a way out').to.include('Continue for good');
      expect(text()).not.to.match(/other browser|private window|Vault|\bthe[my]\b/);
    });
  }

  for (const [status, code] of [
    ['away', 'signaling-unreachable'],
    ['away', 'vault-refused'],
    ['away', 'store-failed'],
    ['unusable', 'vault-unusable'],
    ['full', 'store-full'],
  ] as const) {
    it(`has one message for ${code}, until it runs again`, async () => {
      await become(status);
      ring.problem(new TabringError(code, 'the cause'));
      await update(element);
      expect(titles()).to.deep.equal([textOf(one(element, '[part=vault] strong'))]);
      await become('running');
      expect(text()).to.equal('Connected');
    });
  }

  it('hides no problem of this browser', async () => {
    await become('away');
    ring.problem(new TabringError('store-failed', 'another cause'));
    await become('running');
    expect(titles()).to.deep.equal(['Storage is not available.']);
  });

  it('lets the user continue without the browsers that keep it from being created', async () => {
    await become('starting', ANN);
    expect(titles()).to.deep.equal(['Ask Ann to open this page.']);
    one(element, '.waiting > details > summary').click();
    expect(buttons()).to.deep.equal(['Continue without them']);
  });

  it('blames no browser while the server is away', async () => {
    await become('away', ANN);
    expect(titles()).to.deep.equal([AWAY]);
  });

  it('makes no claim about others while the server is away', async () => {
    for (const status of ['isolated', 'alone'] as const) {
      ring.state = { ...ring.state, status };
      await become('away', VAULT);
      expect(textOf(one(element, '.status'))).to.equal('Not connected');
    }
  });

  it('makes no claim about others before the tab has met its vault', async () => {
    ring.state = { ...ring.state, status: 'alone' };
    for (const status of ['starting', 'running'] as const) {
      await become(status, VAULT);
      expect(textOf(one(element, '.status'))).to.equal('Waiting');
      await become(status);
      expect(text()).to.equal('Connecting…');
    }
  });

  it('offers no continuing in a short outage, also after a long one', async () => {
    for (let outage = 0; outage < 2; outage++) {
      await become('away', VAULT);
      expect(all(element, 'button')).to.have.length(0);
      await waitAndOpen();
      expect(buttons()).to.deep.equal(['Continue without the server']);
      await become('running');
    }
  });

  it('offers to mend a lost log at once', async () => {
    await become('unusable', VAULT);
    const summary = one(element, '.waiting > details > summary');
    expect(textOf(summary)).to.equal('Repair it from this browser');
    summary.click();
    expect(buttons()).to.deep.equal(['Continue for good']);
  });

  it('offers to end a continuation once, and not while it starts', async () => {
    ring.lineage.isContinuation = true;
    await become('unusable', VAULT);
    expect(all(element, 'button').map(textOf)).to.deep.equal(['Continue for good']);
    await become('starting');
    expect(all(element, 'button')).to.have.length(0);
    expect(text()).not.to.include('browsers');
  });

  it('continues for good, and keeps the focus afterwards', async () => {
    const asked: unknown[] = [];
    ring.asTabring.continueWithout = async options => void asked.push(options);
    await become('unusable', VAULT);
    await waitAndOpen();
    one(element, 'button').focus();
    one(element, 'button').click();
    await become('running');
    expect(asked).to.deep.equal([{ forGood: true }]);
    expect(element.shadowRoot!.activeElement).to.equal(one(element, '.status'));
  });
});
