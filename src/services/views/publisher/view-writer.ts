import type { Environment, Tabring } from '../../../index.ts';
import { codeOf, retryReasonOf } from '../../../kit/errors.ts';
import { markOf, VIEW_BYTES_MAX, type MemberAction, type ViewAnswer } from '../../../kit/views.ts';
import type { LiveFunction } from '../../collections/index.ts';
import { CommittedReads } from '../../collections/remote/view-side.ts';
import { ReadLinkError, unreachable } from '../errors.ts';
import { accessOf, hashOf, secretOf } from '../read-secret.ts';
import { newSigningKeys, sealView } from '../sealed-view.ts';
import { checkTables, encodeBody, isWithinLimits } from '../view-body.ts';
import { EarlierPage } from './earlier-page.ts';
import { FileSources } from './file-sources.ts';
import { hasEnded, LinkEndings } from './link-endings.ts';
import { LinkRecords, type Link } from './link-records.ts';
import { noVault, ServerCalls } from './server-calls.ts';
import { digestOf, formatTag, parseTag } from './tags.ts';

/** A round begins again when another tab has published first. */
const ATTEMPT_COUNT_MAX = 8;

/** A failure that may pass counts as lasting when it has ended this many rounds in a row. */
const FAILURE_COUNT_MAX = 3;

/** `yielding` leaves the work to another tab that keeps publishing. After a `last` round, the page may end. */
export type RoundKind = 'eager' | 'yielding' | 'last';

/** What a page has passed to `publish`. */
export interface Declaration {
  readonly read: LiveFunction<unknown>;
  readonly version: number;
}

/** A link, and what the server has said of it. */
type Seen = { readonly link: Link; readonly answer: ViewAnswer };

/**
 * Brings the server's copy of one view up to date, one **round** at a time. A round has four steps: it reads the server's
 * tag, then the rows, then the view's records, and it stores the rows if that tag still holds.
 *
 * Invariants:
 * 1. A view never goes back, whichever tabs publish: the rows are newer than the tag that they replace.
 * 2. No row from after a withdrawal, or after a change of the secret, is sealed for the link: the records are newer than
 *    the rows. This holds whatever the server says.
 * 3. For the same reason, a page does not publish a row that was written after a page of a higher version has begun.
 * 4. Rows that a page cannot publish leave the view marked as outdated, if the server answers.
 */
export class ViewWriter {
  readonly records: LinkRecords;
  readonly endings: LinkEndings;
  /** The time that this tab has spent on running the function, and on encoding and sealing. */
  busyMs = 0;
  /** Whether the last round has found a link. */
  hasLink = false;
  readonly #ring: Tabring;
  readonly #environment: Environment;
  readonly #stopped: AbortSignal;
  readonly #rows: CommittedReads;
  readonly #files: FileSources;
  readonly #server: ServerCalls;
  readonly #earlier: EarlierPage;
  /** By the secrets of the links: what the server had at the last look, or after this tab's last change. */
  #marks = new Map<string, string>();
  /** How often the rows may have changed. */
  #changeCount = 0;
  /** How often reading or storing the rows has failed since it last worked. */
  #failureCount = 0;

  /** `onStale` is called when the view may have changed. */
  constructor(ring: Tabring, name: string, stopped: AbortSignal, onStale: () => void) {
    this.#ring = ring;
    this.#environment = ring.environment;
    this.#stopped = stopped;
    this.records = new LinkRecords(ring, name);
    this.#server = new ServerCalls(ring, name, stopped);
    this.endings = new LinkEndings(ring, this.records, this.#server);
    this.#earlier = new EarlierPage(ring.environment, this.records, onStale);
    this.#files = new FileSources(ring, onStale);
    this.#rows = new CommittedReads(ring, () => {
      this.#changeCount += 1;
      onStale();
    });
  }

  /** Whether this page waits for one with a higher version to publish its rows. */
  get isWaiting(): boolean {
    return this.#earlier.isWaiting;
  }

  /** Makes a link, unless there is one. The server is asked first, so that no link is stored that it cannot serve. */
  async addLink(version: number): Promise<void> {
    const { membership } = this.#server;
    await this.endings.finish();

    const records = await this.records.read();
    if (!this.#ring.vaultFiles) throw noVault();
    if (records.links.length > 0) return;
    if (records.version > version) throw outdated(records.version);

    const keys = await this.#environment.external(newSigningKeys());
    const secret = await this.#environment.external(secretOf(membership, keys.publicKey));
    await this.#server.ask(secret, { type: 'look' });
    await this.records.add({ ...keys, secret }, membership.keyId);
  }

  /**
   * Resolves to the view's links when the server has their rows, or to null if it has yielded. Rejects with `outdated` if
   * this page's version is too low for a link. Calls must not overlap.
   */
  async round(declaration: Declaration, kind: RoundKind): Promise<readonly Link[] | null> {
    const { version } = declaration;
    await this.endings.finish();
    for (let count = 0; count < ATTEMPT_COUNT_MAX; count++) {
      const { links, version: highest, requests } = await this.endings.repeat();
      if (highest < version) await this.records.raiseVersion(version);
      this.hasLink = links.length > 0;
      if (kind !== 'last') await this.endings.markOrphans();
      if (!this.hasLink) {
        this.rest();
        return links;
      }

      const seen = await Promise.all(links.map(link => this.#look(link)));
      if (await this.#dropEnded(seen)) continue;
      if (highest > version) {
        if (await this.#leaveToLaterPage(declaration, seen, kind)) throw outdated(highest);
        continue;
      }

      this.#earlier.stop();
      if (this.#noteMarks(seen) && kind === 'yielding') return null;
      if (!(await this.#publish(declaration, seen))) continue;

      await this.records.answer(requests);
      return links;
    }
    throw new ReadLinkError('unreachable', 'other tabs have published first at every attempt');
  }

  /** The server may have lost what this page has told it. */
  onServerBack(): void {
    this.endings.onServerBack();
    this.#files.stop();
  }

  /** Stops following rows and files, until the next round. */
  rest(): void {
    this.#earlier.stop();
    this.#rows.stop();
    this.#files.stop();
  }

  async #look(link: Link): Promise<Seen> {
    return { link, answer: await this.#server.ask(link.secret, { type: 'look' }) };
  }

  /** A restored snapshot may have the keys of a link that the server knows to have ended. Returns whether it had. */
  async #dropEnded(seen: readonly Seen[]): Promise<boolean> {
    const ended = seen.filter(({ answer }) => hasEnded(answer));
    for (const { link } of ended) await this.records.withdraw(link.secret);
    return ended.length > 0;
  }

  /** Returns whether the server has something else than this tab knew. */
  #noteMarks(seen: readonly Seen[]): boolean {
    const former = this.#marks;
    this.#marks = new Map(seen.map(({ link, answer }) => [link.secret, markOf(answer)]));
    return [...this.#marks].some(([secret, mark]) => former.get(secret) !== mark);
  }

  /** False if the round must begin again. */
  async #publish({ read, version }: Declaration, seen: readonly Seen[]): Promise<boolean> {
    const body = await this.#orOutdate(seen, this.#readBody(read));
    if (!body) return false;

    const records = await this.records.read();
    const isLive = ({ link }: Seen): boolean =>
      records.links.some(({ secret }) => secret === link.secret);
    if (!seen.every(isLive)) return false;
    if (records.version > version) return false;

    const storing = seen.map(each => this.#orOutdate([each], this.#store(each, version, body)));
    const isStored = (await Promise.all(storing)).every(Boolean);
    if (isStored) this.#failureCount = 0;
    return isStored;
  }

  /** Tells readers of a lasting failure, and then rejects with it. Resolves to false if the round must begin again. */
  async #orOutdate<Result>(seen: readonly Seen[], work: Promise<Result>): Promise<Result | false> {
    try {
      return await work;
    } catch (error) {
      this.#failureCount += 1;
      const mayPass = retryReasonOf(codeOf(error)) !== undefined;
      if (mayPass && this.#failureCount < FAILURE_COUNT_MAX) throw error;
      if (await this.#outdate(seen)) throw error;
      return false;
    }
  }

  /** False if one of the server's tags is another one by now. */
  async #outdate(seen: readonly Seen[]): Promise<boolean> {
    for (const { link, answer } of seen.filter(isShown)) {
      const after = await this.#server.ask(link.secret, { type: 'outdate', former: answer.tag });
      if (after.status === 'conflict') return false;
    }
    return true;
  }

  /** The round of a page whose version is too low. It seals nothing. False if the round must begin again. */
  async #leaveToLaterPage(
    { read }: Declaration,
    seen: readonly Seen[],
    kind: RoundKind,
  ): Promise<boolean> {
    // A later version may have mended this function, so its failure only means that any change may count.
    const changeCount = this.#changeCount;
    const body = await this.#readBody(read).catch(() => `failed ${changeCount}`);
    const digest = await this.#environment.external(hashOf(32, body));
    this.#stopped.throwIfAborted();

    const isUnanswered = await this.#earlier.check(digest, kind === 'last');
    if (!isUnanswered || !seen.some(isShown)) return true;
    if (!(await this.#outdate(seen))) return false;

    // A later page may have answered meanwhile without a new tag. It must then remove the mark.
    await this.records.request();
    return true;
  }

  async #readBody(read: Declaration['read']): Promise<Uint8Array> {
    this.#stopped.throwIfAborted();
    const { value, runMs } = await this.#rows.run(read);
    this.busyMs += runMs;

    const tables = await this.#timed(async () => checkTables(value));
    this.#stopped.throwIfAborted();
    const files = await this.#files.of(tables);
    return this.#timed(async () => encodeBody({ tables, files }));
  }

  /** False if the server's tag is another one by now. */
  async #store(seen: Seen, version: number, body: Uint8Array): Promise<boolean> {
    const { secret } = seen.link;
    const action = await this.#timed(() =>
      this.#environment.external(this.#actionFor(seen, version, body)),
    );
    if (!action) return true;

    const answer = await this.#server.ask(secret, action);
    if (answer.status === 'conflict' || hasEnded(answer)) return false;
    if (answer.status === 'full') throw noRoom();
    if (answer.status !== 'shown') throw unreachable();

    this.#marks.set(secret, markOf(answer));
    return true;
  }

  /** Null if the server shows this body already. Rejects with `too-large`. */
  async #actionFor(
    { link, answer }: Seen,
    version: number,
    body: Uint8Array,
  ): Promise<MemberAction | null> {
    const atMs = this.#environment.wallMs();
    const former = answer.tag;
    const known = await parseTag(link, former);
    const digest = await digestOf(link, version, body);
    if (answer.status === 'shown' && known?.digest === digest) return null;
    if (!isWithinLimits(body)) throw tooLarge();

    // The clock keeps the number rising after the server has lost its latest views.
    const number = Math.max((known?.number ?? 0) + 1, atMs);
    const bytes = await sealView(await accessOf(link.secret), link, { number, atMs }, body);
    if (bytes.length > VIEW_BYTES_MAX) throw tooLarge();
    return { type: 'put', former, tag: await formatTag(link, { number, digest }), bytes };
  }

  async #timed<Result>(work: () => Promise<Result>): Promise<Result> {
    const startMs = this.#environment.now();
    const result = await work();
    this.busyMs += this.#environment.now() - startMs;
    return result;
  }
}

function isShown({ answer }: Seen): boolean {
  return answer.status === 'shown';
}

function outdated(version: number): ReadLinkError {
  const text = `a page with version ${version} publishes this view, so this one has stopped: reload the page`;
  return new ReadLinkError('outdated', text);
}

function tooLarge(): ReadLinkError {
  const text =
    'the view is too large: it may have 1 MiB after compression, and 16 MiB or two million values before. ' +
    'Publish fewer rows or fields. Readers are told that their view is outdated';
  return new ReadLinkError('too-large', text, {
    limit: { name: 'view-bytes', max: VIEW_BYTES_MAX },
  });
}

function noRoom(): ReadLinkError {
  const text =
    "the vault's files have no room for the view: delete files, or ask the operator for more. " +
    'Readers are told that their view is outdated';
  return new ReadLinkError('store-full', text);
}
