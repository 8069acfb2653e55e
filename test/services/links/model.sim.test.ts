// Goal: paired devices end with one list, in which each group has its working secret, and no edit is lost or hidden.
// Method: three devices with wrong clocks create, open, rename, change and leave groups at the same time. They go offline
// and crash, take the codes of other devices, and the server loses or rolls back the personal vaults. Then all are online,
// pair again, and open each listed group.
import { expect } from 'chai';
import { CodedError } from '../../../src/index.ts';
import { isLong } from '../../support/scale.ts';
import { AGREE, Device, groupOf, inWorld, type World } from './world.ts';

const DAY_MS = 86_400_000;
const ACTION_COUNT = 60;
const SEED_COUNT = isLong ? 50 : 3;

class Story {
  readonly world: World;
  readonly devices: Device[];
  /** The groups that the person has tried to leave, and those that have been listed. */
  readonly leftIds = new Set<string>();
  readonly listedIds = new Set<string>();
  /** The groups that have edits on each device. */
  readonly edited = new Map<Device, Set<string>>();
  readonly counts = { crash: 0, change: 0, leave: 0, refusal: 0, move: 0 };
  /** The ids of the further devices whose codes the person has opened. */
  readonly newcomerIds: string[] = [];
  /** The personal vaults whose end a device has learnt of. A deletion whose answer was lost is not among them. */
  readonly endedKeys = new Set<string>();
  /** The personal vault that each device had at the last check. */
  readonly #vaultKeys = new Map<Device, string | undefined>();
  #backup: World['vaults'] = new Map();

  constructor(world: World) {
    this.world = world;
    this.devices = [0, 400 * DAY_MS, -400 * DAY_MS].map(offsetMs => new Device(world, offsetMs));
    for (const device of this.devices) this.edited.set(device, new Set());
  }

  async live(device: Device): Promise<void> {
    const { sim } = this.world;
    for (let count = 0; count < ACTION_COUNT; count++) {
      const { page } = device;
      if (sim.random.below(5) === 0) page.stepsLeft = sim.random.below(10);

      const done = this.#act(device).catch((error: unknown) => {
        if (!(error instanceof CodedError)) throw error;
        this.counts.refusal += 1;
      });
      await Promise.race([done, page.crashed]);
      page.stepsLeft = Infinity;
      if (page.isOver) {
        this.counts.crash += 1;
        device.reload();
      }

      await sim.sleep(sim.random.between(0, 2_000));
      this.check(device);
    }
  }

  /** What holds at any time. */
  check(device: Device): void {
    const { groups } = device.links.state;
    for (const { id, secret } of groups) {
      this.listedIds.add(id);
      expect(groupOf(secret)).to.equal(id);
      expect(secret).not.to.contain('forged');
    }

    const formerKey = this.#vaultKeys.get(device);
    this.#vaultKeys.set(device, device.vaultKey);
    if (formerKey && formerKey !== device.vaultKey) {
      this.counts.move += 1;
      this.endedKeys.add(formerKey);
      expect(this.world.deletedVaults, 'a former code has ended').to.include(formerKey);
    }

    for (const id of this.edited.get(device)!) {
      expect(device.data.get(id)?.unsent, 'the edits are kept').to.equal(1);
      expect(groups.find(group => group.id === id)?.unsent, 'and shown').to.equal(1);
    }
  }

  async #act(device: Device): Promise<unknown> {
    const { random } = this.world.sim;
    const { links } = device;
    const title = `title ${random.below(1_000)}`;
    if (links.state.groups.length === 0) {
      device.isOnline = true;
      return links.create(title);
    }

    const { id, secret, title: known } = random.pick(links.state.groups);
    const edited = this.edited.get(device)!;
    const edit = (unsent: number): void => {
      if (device.page.isOver || !device.data.has(id)) return;
      // A real page counts its outbox again after a crash, when the group is opened or erased.
      device.page.stepsLeft = Infinity;
      device.setEdits(id, { unsent });
      if (unsent > 0) edited.add(id);
      else edited.delete(id);
    };
    const change = (): Promise<void> =>
      device.visit(secret, known, async ring => {
        await links.change(ring);
        this.counts.change += 1;
      });
    const leave = async (): Promise<void> => {
      this.leftIds.add(id);
      await links.leave(id);
      this.counts.leave += 1;
    };

    const actions: (() => unknown)[] = [
      () => links.create(title),
      () => device.visit(secret, title),
      () => device.visit(secret, known, () => edit(device.isOnline ? 0 : 1)),
      () => device.visit(secret, known, () => edit(device.isOnline ? 0 : 1)),
      () => device.visit(`${id}.forged`, 'forged'),
      change,
      change,
      leave,
      () => links.setName(title),
      () => (device.isOnline = !device.isOnline),
      () => (device.isOnline = true),
      () => device.page.show(),
      () => this.#harmVault(),
      () => this.#pair(device),
    ];
    return random.pick(actions)();
  }

  /** Opens the code of one of the three devices, or of a new one. */
  async #pair({ links }: Device): Promise<void> {
    const { random } = this.world.sim;
    const isNew = random.below(2) === 0;
    const { page } = isNew ? new Device(this.world) : random.pick(this.devices);
    if (isNew) this.newcomerIds.push(page.links.state.id);

    const code = await Promise.race([page.links.pairingCode(), page.crashed]);
    if (isNew) page.crash();
    if (code) await links.pair(code, AGREE);
  }

  #harmVault(): void {
    const { vaults, sim } = this.world;
    const present = structuredClone(vaults);
    vaults.clear();
    if (sim.random.below(2) === 0) for (const [key, vault] of this.#backup) vaults.set(key, vault);
    this.#backup = present;
  }
}

async function run(world: World): Promise<void> {
  const story = new Story(world);
  const { devices } = story;
  const formerIds = devices.map(({ links }) => links.state.id);
  for (const device of devices) await device.links.create('before pairing');
  for (const device of devices.slice(1)) await device.pairWith(devices[0]!);

  for (const device of devices) story.check(device);
  await Promise.all(devices.map(device => story.live(device)));

  const exchange = async (): Promise<void> => {
    for (const device of [...devices, ...devices]) {
      device.isOnline = true;
      device.page.show();
      await world.settle();
      story.check(device);
    }
  };
  await exchange();
  for (const { vaultKey } of devices) {
    expect(story.endedKeys, 'an ended code stays ended').not.to.include(vaultKey);
  }

  for (const device of devices.slice(1)) await device.pairWith(devices[0]!);
  await exchange();
  for (const device of devices) {
    for (const { secret, title, isLeft } of device.links.state.groups) {
      if (!isLeft) await device.visit(secret, title);
    }
  }
  await exchange();

  const [first, ...others] = devices.map(({ links: { state } }) => ({
    ...state,
    groups: state.groups.filter(({ isLeft }) => !isLeft).map(group => ({ ...group, unsent: 0 })),
  }));
  for (const other of others) expect(other).to.eql(first);
  expect(first!.ids.filter(id => !story.newcomerIds.includes(id))).to.have.members(formerIds);

  const finalIds = first!.groups.map(({ id }) => id);
  expect(finalIds).to.include.members([...story.listedIds.difference(story.leftIds)]);
  for (const { id, secret, hasEnded } of first!.groups) {
    expect([secret, hasEnded]).to.eql([world.secretOf(id), false]);
  }

  const vault = JSON.stringify(world.vaults.get(devices[0]!.vaultKey!));
  for (const id of story.listedIds.difference(new Set(finalIds))) {
    expect(vault, 'the vault has no secret of it').not.to.contain(`${id}.`);
    for (const device of devices.filter(each => !story.edited.get(each)!.has(id))) {
      expect(device.data.has(id), 'a group that was left is erased').to.equal(false);
      expect(device.storedText).not.to.contain(`${id}.`);
    }
  }
  for (const [name, count] of Object.entries(story.counts)) expect(count, name).to.be.above(0);
}

describe("a person's groups on three devices (simulated)", () => {
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    it(`end as one list with working secrets (seed ${seed})`, () => inWorld(run, seed));
  }
});
