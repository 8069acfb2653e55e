/*
 * The random life of a group by link: visits of some seconds over months, among all features of a page with a vault.
 *
 * 1. Each saved edit commits once, or is shown as rejected.
 * 2. Each visit reads the rows, deletes one, and makes an edit. If it is undisturbed, neither the read nor the deletion
 *    is refused, and a patient visitor gets all three answers.
 * 3. Each committed edit has its entry in the history, until it expires or the vault's own quota is met.
 * 4. At the end all devices show the same, and each photo opens on a new one.
 *
 * A new feature of such pages adds an ingredient here.
 */
import { Random } from '../../../../src/simulation/index.ts';
import type { StormReport } from '../../../support/storm.ts';
import { audit, viewOf } from './audit.ts';
import type { Book } from './book.ts';
import { Chronicle } from './chronicle.ts';
import { deleteOne, editOnce, LIVE_COUNT, payIn, type EditorParts } from './edits.ts';
import { codeOf, DAY_MS, Group, HOUR_MS, type Tab } from './group.ts';
import { Ledger, type Edit } from './ledger.ts';
import { editNote } from './notes.ts';
import { Pockets } from './pockets.ts';
import { restoreBackup, takeBackup, type Backup } from './restores.ts';
import { OldFolder } from './old-folder.ts';

export const INGREDIENTS = {
  photos: 'expenses have photos',
  note: 'people type in a shared note',
  deletions: 'people delete the note, and begin another',
  history: 'the pages keep a history',
  restore: 'a backup is restored',
  together: 'several people are online at once',
  tabs: 'a browser has two tabs',
  crashes: 'pages end without a goodbye',
  offline: 'pages start or go offline',
  phones: 'screens are locked during visits',
  absence: 'a person, or everybody, stays away for months',
  strangers: 'devices come only once',
  clocks: 'wall clocks are wrong',
  restarts: 'the server restarts during visits and between them',
  slow: 'the line is slow',
  tunnels: 'WebRTC is blocked',
  schema: 'a new version of the page renames a field',
  secret: 'the link is changed',
  full: 'the vault is full for a while',
  disk: "the server's disk runs low for a while",
  quota: 'the files are at their quota for a while',
} as const;

export type Ingredient = keyof typeof INGREDIENTS;

export type LifeOptions = {
  readonly visitCount?: number;
  /** Ingredients to leave out, to find the cause of a violation. */
  readonly without?: readonly Ingredient[];
  /** Whether the operator puts an old folder back. A merge then lists the rows that both sides have changed. */
  readonly hasOldFolder?: boolean;
  readonly isVerbose?: boolean;
};

/** A patient visitor waits for the answers until the outbox has decided nothing for this long: a call's default timeout. */
const ANSWER_MS = 30_000;

const CLOCK_OFFSETS_MS = [-400 * DAY_MS, -2 * DAY_MS, -HOUR_MS, 300_000, 2 * DAY_MS, 400 * DAY_MS];

/** What a visit has asked for. A missing entry has had no answer. */
type Answers = { read?: string; payment?: Edit; deletion?: Edit | null };

export function runLife(seed: number, options: LifeOptions = {}): Promise<StormReport> {
  const life = new Life(seed, options);
  return life.group.drive(() => life.run());
}

class Life {
  readonly group: Group;
  readonly #ledger: Ledger;
  readonly #chronicle: Chronicle | undefined;
  readonly #random: Random;
  readonly #pockets: Pockets;
  readonly #visitCount: number;
  readonly #without: readonly Ingredient[];
  readonly #violations: string[] = [];
  readonly #people: Tab[];
  readonly #secondTabs: Map<Tab, Tab>;
  /** The number of the visit with which a person is back. */
  readonly #awayUntil = new Map<Tab, number>();
  /** The number of the visit before which each change happens. */
  readonly #plan = new Map<string, number>();
  /** When each browser was last offline. */
  readonly #offlineMs = new Map<string, number>();
  readonly #noQuota = { fromMs: Infinity, toMs: Infinity };
  readonly #counts = {
    checkedVisits: 0,
    checkedWhileFull: 0,
    offlineStarts: 0,
    newLinks: 0,
    lowDiskVisits: 0,
  };
  /** The server's disk is low for so many further meetings. */
  #lowDiskMeetingCount = 0;
  #quotaBytes = 2 ** 26;
  #backup: Backup | undefined;
  #oldFolder: OldFolder | undefined;
  #number = 0;
  /** The tab that changes the link during today's visits. */
  #linkChanger: Tab | undefined;
  /** The last time at which the server was down, or the link was being changed. */
  #disturbedMs = -1;

  constructor(seed: number, options: LifeOptions) {
    const { visitCount = 40, without = [], hasOldFolder = false, isVerbose = false } = options;
    const group = (this.group = new Group(seed, { isVerbose }));
    this.#ledger = new Ledger(group);
    this.#random = new Random(seed).fork().fork();
    this.#pockets = new Pockets(group, seed, tab => this.#disturb(tab));
    this.#visitCount = visitCount;
    // A restore discards the writes by which the merge of a fork is judged.
    this.#without = hasOldFolder ? [...without, 'restore'] : without;
    if (this.#has('history')) {
      const onFault = (text: string): void => this.#fault(text);
      this.#chronicle = new Chronicle({ group, ledger: this.#ledger, hasOldFolder, onFault });
    }
    this.#people = ['Ann', 'Bob', 'Cy', 'Di'].map(name => group.addTab(name));
    this.#secondTabs = new Map(
      this.#people.map(tab => [tab, group.addTab(`${tab.name}2`, { browser: tab.browser })]),
    );
    const plan = (change: string, ingredient: Ingredient, from: number, to: number): void => {
      const number = Math.floor(this.#random.between(from, to) * visitCount);
      if (this.#has(ingredient)) this.#plan.set(change, number);
    };
    if (hasOldFolder) {
      const copied = Math.floor(this.#random.between(0.2, 0.5) * visitCount);
      this.#plan.set('copy', copied).set('old folder', copied + 3 + this.#random.below(6));
    }
    plan('deploy', 'schema', 0.2, 0.7);
    plan('new link', 'secret', 0.2, 0.8);
    plan('full', 'full', 0.2, 0.5);
    plan('room', 'full', 0.6, 0.8);
    plan('no quota', 'quota', 0.2, 0.5);
    plan('quota', 'quota', 0.6, 0.8);
    plan('backup', 'restore', 0.1, 0.4);
    plan('restore', 'restore', 0.5, 0.9);

    // Before and after the full vault, which may cost entries. Its own generator leaves the rest of the plan as it is.
    const ofDisk = new Random(seed).fork().fork().fork();
    if (this.#has('disk')) {
      this.#plan.set('low disk', Math.floor(ofDisk.between(0.05, 0.15) * visitCount));
      this.#plan.set('low disk again', Math.floor(ofDisk.between(0.8, 0.9) * visitCount));
    }
  }

  async run(): Promise<StormReport> {
    const [{ group }, ledger] = [this, this.#ledger];
    await this.#found();
    while (this.#number < this.#visitCount) await this.#meet();
    while (this.#lacksEvent && this.#number < 2 * this.#visitCount) await this.#meet();
    await this.#calmDown();
    for (const text of group.uncaught) this.#fault(`uncaught in ${text}`);
    const { edits, done, rejectedCount: rejected } = ledger;
    const counts = {
      ...this.#counts,
      ...group.words.counts,
      ...this.#chronicle?.counts,
      locks: this.#pockets.lockCount,
      edits: edits.length,
      committed: done.length,
      rejected,
    };
    return { violations: this.#violations, counts, traceHash: group.sim.traceHash };
  }

  /** By chance, a short life may have had no changed link or no offline start. An old folder may rule the change out. */
  get #lacksEvent(): boolean {
    const lacksStart = this.#has('offline') && this.#counts.offlineStarts === 0;
    return !this.#oldFolder && (lacksStart || this.#plan.has('new link'));
  }

  #has(ingredient: Ingredient): boolean {
    return !this.#without.includes(ingredient);
  }

  #maybe(ingredient: Ingredient, share: number): boolean {
    return this.#random.next() < share && this.#has(ingredient);
  }

  #isDue(change: string): boolean {
    if (this.#number < (this.#plan.get(change) ?? Infinity)) return false;
    this.group.say('##', change);
    return this.#plan.delete(change);
  }

  #fault(text: string): void {
    this.#violations.push(text);
    this.group.say('FAULT', text);
  }

  async #found(): Promise<void> {
    const founder = this.#people[0]!;
    await founder.visit(async page => {
      await page.info.insert({ id: 'kitty', cents: 0 });
      for (let i = 0; i < LIVE_COUNT; i++) {
        const id = `first-${i}`;
        await this.#ledger.save(founder, { kind: 'insert', id }, () => page.add(id));
      }
      await page.box.flush();
    });
  }

  /** What the operator and the developer do between visits. */
  #applyPlan(): void {
    const { group } = this;
    if (this.#isDue('deploy')) group.version = 1;
    if (this.#isDue('full')) this.#quotaBytes = 1_000;
    if (this.#isDue('room')) this.#quotaBytes = 2 ** 26;

    if (this.#isDue('low disk') || this.#isDue('low disk again')) this.#lowDiskMeetingCount = 2;
    const isDiskLow = this.#lowDiskMeetingCount-- > 0 && this.#number < this.#visitCount;
    group.log.usualBytesMax = isDiskLow ? this.#quotaBytes : null;
    group.log.dataBytesMax = isDiskLow ? 0 : this.#quotaBytes;

    if (this.#isDue('no quota')) {
      [group.log.files.bytesMax, this.#noQuota.fromMs] = [0, group.sim.nowMs];
    }
    if (this.#isDue('quota')) {
      [group.log.files.bytesMax, this.#noQuota.toMs] = [2 ** 30, group.sim.nowMs];
    }
  }

  /** The visits of one day overlap. Then time passes. */
  async #meet(): Promise<void> {
    const [{ sim }, random] = [this.group, this.#random];
    this.#applyPlan();
    if (this.#isDue('backup')) this.#backup = await takeBackup(this.group);
    if (this.#isDue('restore')) await restoreBackup(this.group, this.#ledger, this.#backup!);
    if (this.#isDue('old folder')) await this.#putBack();
    if (this.#isDue('copy')) this.#oldFolder = await OldFolder.copy(this.group);
    const tabs = this.#chooseVisitors();
    this.#setSlow(this.#maybe('slow', 0.4));
    const restart = this.#maybe('restarts', 0.3) ? this.#restartSoon() : null;
    const changesLink =
      !restart && !this.#oldFolder?.isOpen && !tabs[0]!.isStranger && this.#isDue('new link');
    this.#linkChanger = changesLink ? tabs[0] : undefined;
    const visits = tabs.map(async (tab, index) => {
      await sim.sleep(index === 0 ? 0 : random.between(0, 6_000));
      await this.#visit(tab);
    });
    await Promise.all([restart, ...visits]);
    this.#number += tabs.length;
    if (this.group.log.dataBytesMax === 0) this.#counts.lowDiskVisits += tabs.length;
    if (this.#maybe('absence', 0.08)) await sim.sleep(random.between(40, 200) * DAY_MS);
    else if (this.#maybe('together', 0.2)) return sim.sleep(random.between(200, 5_000));
    if (this.#maybe('restarts', 0.5)) this.group.restartServer();
    await sim.sleep(random.between(1, 48) * HOUR_MS);
  }

  /** Mostly strangers come first, on different days, and make a fork. Otherwise a member repairs the vault. */
  async #putBack(): Promise<void> {
    const [{ group }, random] = [this, this.#random];
    this.#setSlow(false);
    const witness = random.pick(this.#people);
    if (witness.host) group.sim.setClockOffset(witness.host, 0);
    await (this.#oldFolder ??= await OldFolder.copy(group)).putBack(witness);
    for (let count = random.pick([0, 1, 2, 3, 3]); count > 0; count--) {
      await group.sim.sleep(1.1 * DAY_MS);
      await this.#visit(group.addTab(`early${count}`, { isStranger: true }));
    }
  }

  /** Called every few hundred milliseconds while a page is open. */
  #look(tab: Tab): void {
    const oldFolder = this.#oldFolder;
    if (oldFolder?.isOpen) this.#disturbedMs = Math.max(this.#disturbedMs, this.group.sim.nowMs);
    else if (tab.page?.ring.snapshot().vault?.status === 'unusable') {
      this.#fault('the vault is unusable');
    }
    oldFolder?.look(tab);
    if (tab.page) this.#ledger.readOutbox(tab);
    this.#chronicle?.look(tab);
  }

  #chooseVisitors(): Tab[] {
    const [random, number] = [this.#random, this.#number];
    if (this.#maybe('absence', 0.1)) {
      this.#awayUntil.set(random.pick(this.#people.slice(1)), number + random.between(10, 30));
    }
    const home = this.#people.filter(tab => (this.#awayUntil.get(tab) ?? 0) <= number);
    const person = random.pick(home);
    const isStranger = this.#maybe('strangers', 0.35);
    const tabs = new Set([
      isStranger ? this.group.addTab(`guest${number}`, { isStranger }) : person,
    ]);
    while (this.#maybe('together', 0.45)) tabs.add(random.pick(home));
    if (this.#maybe('tabs', 0.4)) tabs.add(person).add(this.#secondTabs.get(person)!);
    return [...tabs];
  }

  #setSlow(isSlow: boolean): void {
    const { sim } = this.group;
    Object.assign(
      sim.vault.kbps,
      isSlow ? { up: 400, down: 1_500 } : { up: Infinity, down: Infinity },
    );
    sim.setSlowness(isSlow ? 3 : 1);
  }

  async #restartSoon(): Promise<void> {
    const { sim } = this.group;
    await sim.sleep(this.#random.between(0, 6_000));
    this.group.say('the server stops');
    this.#disturbedMs = Infinity;
    sim.stopSignaling();
    await sim.sleep(this.#random.between(100, 5_000));
    sim.startSignaling();
    this.#disturbedMs = sim.nowMs;
  }

  #disturb({ browser }: Tab): void {
    this.#offlineMs.set(browser, this.group.sim.nowMs);
  }

  #goOffline(tab: Tab): void {
    this.group.say(tab.name, 'is offline');
    this.group.setOffline(tab, true);
    this.#disturb(tab);
  }

  async #visit(tab: Tab): Promise<void> {
    const [{ group }, { sim }, random] = [this, this.group, this.#random];
    const startMs = sim.nowMs;
    const isPatient = random.next() < 0.3;
    const stayMs = 2_000 * (isPatient ? 15 : 7) ** random.next();
    const version = random.next() < 0.6 ? group.version : (tab.version ?? group.version);
    if (tab.host && this.#has('clocks')) {
      sim.setClockOffset(tab.host, random.next() < 0.3 ? random.pick(CLOCK_OFFSETS_MS) : 0);
    }
    group.say(
      tab.name,
      `comes for ${Math.round(stayMs)} ms, visit ${this.#number}, version ${version}`,
    );
    const mayBeOffline = tab.browser !== this.#linkChanger?.browser && this.#maybe('offline', 0.3);
    const startsOffline = mayBeOffline && tab.host !== undefined && random.next() < 0.5;
    if (startsOffline) this.#goOffline(tab);
    if (group.isOffline(tab)) this.#disturb(tab);
    const opening = tab.open(version).catch(codeOf);
    if (this.#has('tunnels')) {
      sim[random.next() < 0.6 ? 'blockWebRtc' : 'unblockWebRtc'](tab.browser);
    }
    const page = await group.within(isPatient ? ANSWER_MS : stayMs, opening);
    const answers: Answers = {};
    if (typeof page !== 'string') {
      if (startsOffline) this.#counts.offlineStarts += 1;
      else if (mayBeOffline) {
        sim.after(random.between(0, stayMs / 2), () => tab.page === page && this.#goOffline(tab));
      }
      const mayLock = this.#has('phones') && tab.browser !== this.#linkChanger?.browser;
      if (mayLock) void this.#pockets.during(tab, stayMs);
      this.#work(tab, page, { stayMs, answers }).catch((error: unknown) =>
        group.say(tab.name, 'cannot edit:', codeOf(error)),
      );
      if (tab === this.#linkChanger) await this.#changeLink(tab, page);
    }
    const isUndisturbed = (): boolean =>
      Math.max(this.#disturbedMs, this.#offlineMs.get(tab.browser) ?? -1) < startMs &&
      version === group.version;
    const isWaiting = (): boolean => {
      const isMoving = sim.nowMs < Math.max(startMs, this.#ledger.progressMs(tab)) + ANSWER_MS;
      return isPatient && isUndisturbed() && isMoving && missingFrom(answers).length > 0;
    };
    while (sim.nowMs < startMs + stayMs || isWaiting()) {
      await sim.sleep(random.between(100, 500));
      this.#look(tab);
    }
    if (isUndisturbed()) this.#checkAnswers(tab, answers, isPatient);
    const how = this.#maybe('crashes', 0.5) ? 'crash' : 'close';
    group.say(
      tab.name,
      how,
      typeof page === 'string' ? page : stateOf(page),
      ...tab.problems.splice(0),
    );
    tab.shut(how);
    if (group.isOffline(tab)) this.#disturb(tab);
    group.setOffline(tab, false);
  }

  async #work(tab: Tab, page: Book, visit: { stayMs: number; answers: Answers }): Promise<void> {
    const [{ stayMs, answers }, random] = [visit, this.#random];
    const parts: EditorParts = {
      ...{ ledger: this.#ledger, random, tab, page, hasNote: this.#has('note') },
      ...{ words: this.group.words, deletesNotes: this.#has('deletions') },
      photoBytes: this.#has('photos') ? random.pick([6_000, 100_000]) : 0,
      debt: `debt ${this.#number >> 3}`,
    };
    void this.#read(page).then(outcome => (answers.read = outcome));
    answers.payment = await payIn(parts);
    answers.deletion = await deleteOne(parts);
    if (parts.hasNote) void editNote(parts);
    for (let i = 0; i < 4; i++) {
      await this.group.sim.sleep(random.between(0, stayMs / 2.5));
      if (tab.page === page) await editOnce(parts);
    }
  }

  /** A page that goes offline may have run the vault, and calls wait for its successor. So a person then asks once more. */
  async #read({ entries }: Book): Promise<string> {
    const startMs = this.group.sim.nowMs;
    const read = (): Promise<string> =>
      entries
        .where({})
        .orderBy('atMs')
        .all({ consistency: 'linearizable' })
        .then(() => 'ok', codeOf);
    const outcome = await read();
    const hasOneVanished = [...this.#offlineMs.values()].some(atMs => atMs >= startMs);
    return ['timeout', 'no-majority'].includes(outcome) && hasOneVanished ? read() : outcome;
  }

  async #changeLink(tab: Tab, { ring }: Book): Promise<void> {
    const { group } = this;
    await group.sim.sleep(1_000);
    this.#disturbedMs = Infinity;
    try {
      group.secret = await ring.changeSecret({ onSecret() {} });
      this.#counts.newLinks += 1;
    } catch (error) {
      this.#fault(`${tab.name} cannot change the link: ${codeOf(error)}`);
    }
    this.#disturbedMs = group.sim.nowMs;
  }

  /** A short visit may leave before its answers are due, but none of them may be a refusal. */
  #checkAnswers(tab: Tab, answers: Answers, isPatient: boolean): void {
    const { read = 'ok', deletion } = answers;
    // The row may be one whose insertion is rejected, or that another browser has changed. An old folder also takes the
    // browser's own change back.
    const mayDiffer = this.#ledger.edits.some(
      edit =>
        edit.id === deletion?.id &&
        edit.kind !== 'insert' &&
        (edit.tab.browser !== tab.browser || this.#oldFolder?.isOnLostSide(edit)),
    );
    const excuses = ['depends-on-rejected', ...(mayDiffer ? ['changed'] : [])];
    const refusal = deletion?.why !== undefined && !excuses.includes(deletion.why) && deletion.why;
    const missing = [
      ...(isPatient ? missingFrom(answers) : []),
      ...(read === 'ok' ? [] : [`a read (${read})`]),
      ...(refusal ? [`a deletion (${refusal})`] : []),
    ];
    const state = tab.page ? stateOf(tab.page) : 'no page';
    if (missing[0]) {
      this.#fault(`visit ${this.#number} of ${tab.name} lacks ${missing.join(', ')}: ${state}`);
    }
    if (!isPatient) return;
    this.#counts.checkedVisits += 1;
    if (tab.page?.ring.snapshot().vault?.status === 'full') this.#counts.checkedWhileFull += 1;
  }

  /** Each member returns twice, one at a time, and then a new device looks. */
  async #calmDown(): Promise<void> {
    const { group } = this;
    this.#number = Number.MAX_SAFE_INTEGER;
    this.#applyPlan();
    this.#setSlow(false);
    const members = group.tabs.filter(({ host, isStranger }) => host && !isStranger);
    const awaited = this.#oldFolder?.awaited;
    for (const tab of awaited ? [awaited, ...members] : members) await this.#return(tab);
    const views = new Map<Tab, string>();
    for (const tab of members) views.set(tab, await this.#return(tab));
    const look = async (page: Book): Promise<void> => {
      await group.sim.sleep(2_000);
      const noQuota = this.#noQuota;
      await audit({
        ...{ group, ledger: this.#ledger, page, oldFolder: this.#oldFolder },
        hadNoQuota: (fromMs, toMs) => fromMs < noQuota.toMs && toMs > noQuota.fromMs,
        onFault: text => this.#fault(text),
      });
      const expected = await viewOf(page);
      for (const [{ name }, view] of views) {
        if (view === expected) continue;
        this.#fault(`${name} shows something else than a new device`);
        group.say(view, '\n', expected);
      }
      await this.#chronicle?.audit(page);
    };
    await group.addTab('new').visit(look, { stayMs: 0 });
  }

  /** Stays until the outbox is empty, and resolves to what the page shows. */
  async #return(tab: Tab): Promise<string> {
    const [{ group }, { sim }] = [this, this.group];
    sim.setClockOffset(tab.host!, 0);
    const page = await tab.open();
    const isBusy = (): boolean =>
      page.box.state.status !== 'online' || page.box.state.pending.length > 0;
    for (let second = 0; second < 60 && (second < 4 || isBusy()); second++) {
      await sim.sleep(1_000);
      this.#look(tab);
    }
    if (isBusy()) this.#fault(`${tab.name} is stuck: ${stateOf(page)}`);
    const view = await group.within(5_000, viewOf(page).catch(codeOf));
    group.say(tab.name, 'was back', ...tab.problems.splice(0));
    tab.shut();
    await sim.sleep(HOUR_MS);
    return view;
  }
}

function missingFrom({ read, payment, deletion }: Answers): string[] {
  const isOpen = (edit?: Edit | null): boolean => edit === undefined || edit?.state === 'saved';
  return [
    ...(read === undefined ? ['a read'] : []),
    ...(isOpen(deletion) ? ['a deletion'] : []),
    ...(isOpen(payment) ? ['the outcome of an edit'] : []),
  ];
}

function stateOf({ ring, box: { state } }: Book): string {
  const outbox = `outbox ${state.status} with ${state.pending.length} pending ${state.error?.message ?? ''}`;
  return `ring ${ring.status}, vault ${ring.snapshot().vault?.status}, ${outbox}`;
}
