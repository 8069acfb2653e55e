import type { Environment, Tabring } from '../../../index.ts';
import {
  markOf,
  membershipOf,
  signalingOf,
  simulatedViewLines,
  VIEW_BYTES_MAX,
  type MemberAction,
  type Membership,
  type ViewAnswer,
  type ViewLine,
} from '../../../kit/views.ts';
import { unlessAborted } from '../../../kit/waiting.ts';
import type { LiveFunction } from '../../collections/index.ts';
import { CommittedReads } from '../../collections/remote/view-side.ts';
import { ReadLinkError, unreachable } from '../errors.ts';
import { HttpLine } from '../http-line.ts';
import { accessOf, secretOf } from '../read-secret.ts';
import { newSigningKeys, sealView } from '../sealed-view.ts';
import { checkTables, encodeBody, isWithinLimits } from '../view-body.ts';
import { FileSources } from './file-sources.ts';
import { LinkRecords, type Link, type Records } from './link-records.ts';
import { digestOf, formatTag, parseTag } from './tags.ts';

/** A round begins again when another tab has published first. */
const ATTEMPT_COUNT_MAX = 8;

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
 */
export class ViewWriter {
  readonly records: LinkRecords;
  /** The time that this tab has spent on running the function, and on encoding and sealing. */
  busyMs = 0;
  /** Whether the last round has found a link that this page publishes. */
  isPublishing = false;
  readonly #ring: Tabring;
  readonly #environment: Environment;
  readonly #stopped: AbortSignal;
  readonly #rows: CommittedReads;
  readonly #files: FileSources;
  /** The withdrawn links of which this page has told the server. */
  readonly #told = new Set<string>();
  /** By the secrets of the links: what the server had at the last look, or after this tab's last change. */
  #marks = new Map<string, string>();

  /** `onStale` is called when the view may have changed. */
  constructor(ring: Tabring, name: string, stopped: AbortSignal, onStale: () => void) {
    this.#ring = ring;
    this.#environment = ring.environment;
    this.#stopped = stopped;
    this.records = new LinkRecords(ring, name);
    this.#rows = new CommittedReads(ring, onStale);
    this.#files = new FileSources(ring, onStale);
  }

  /** Makes a link, unless there is one. The server is asked first, so that no link is stored that it cannot serve. */
  async addLink(version: number): Promise<void> {
    const { membership } = this.#connection();
    const records = await this.records.read();
    if (!this.#ring.vaultFiles) throw noVault();
    if (records.links.length > 0) return;
    if (records.version > version) {
      const text = `a page with version ${records.version} publishes this view: reload the page`;
      throw new ReadLinkError('outdated', text);
    }

    const keys = await this.#environment.external(newSigningKeys());
    const secret = await this.#environment.external(secretOf(membership, keys.publicKey));
    await this.#ask(secret, { type: 'look' });
    await this.records.add({ ...keys, secret }, membership.keyId);
  }

  /** Tells the server of the withdrawn links, and resolves to the records. */
  async sendWithdrawals(): Promise<Records> {
    const records = await this.records.read();
    for (const secret of records.withdrawn) {
      if (this.#told.has(secret)) continue;
      await this.#ask(secret, { type: 'withdraw' });
      this.#told.add(secret);
    }
    return records;
  }

  /**
   * Resolves to the view's links when the server has their rows. With `mayYield`, it resolves to null instead while
   * another tab keeps publishing. Calls must not overlap.
   */
  async round(declaration: Declaration, mayYield: boolean): Promise<readonly Link[] | null> {
    const { version } = declaration;
    for (let count = 0; count < ATTEMPT_COUNT_MAX; count++) {
      const { links, version: highest } = await this.sendWithdrawals();
      if (highest < version) await this.records.raiseVersion(version);

      this.isPublishing = links.length > 0 && highest <= version;
      if (!this.isPublishing) {
        this.rest();
        return links;
      }

      const seen = await Promise.all(links.map(link => this.#look(link)));
      if (await this.#dropWithdrawn(seen)) continue;
      if (this.#noteMarks(seen) && mayYield) return null;
      if (await this.#publish(declaration, seen)) return links;
    }
    throw new ReadLinkError('unreachable', 'other tabs have published first at every attempt');
  }

  /** The server may have lost what this page has told it. */
  onServerBack(): void {
    this.#told.clear();
    this.#files.stop();
  }

  /** Stops following rows and files, until the next round. */
  rest(): void {
    this.#rows.stop();
    this.#files.stop();
  }

  async #look(link: Link): Promise<Seen> {
    return { link, answer: await this.#ask(link.secret, { type: 'look' }) };
  }

  /** A restored snapshot may have the keys of a link that the server knows to be withdrawn. Returns whether it had. */
  async #dropWithdrawn(seen: readonly Seen[]): Promise<boolean> {
    const ended = seen.filter(({ answer }) => answer.status === 'withdrawn');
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
    const body = await this.#readBody(read);

    const records = await this.records.read();
    const isLive = ({ link }: Seen): boolean =>
      records.links.some(({ secret }) => secret === link.secret);
    if (!seen.every(isLive)) return false;
    if (records.version > version) return false;

    const stored = await Promise.all(seen.map(each => this.#store(each, version, body)));
    return stored.every(Boolean);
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

    const answer = await this.#ask(secret, action);
    if (answer.status === 'conflict' || answer.status === 'withdrawn') return false;
    if (action.type === 'outdate') throw tooLarge();
    if (answer.status === 'full') throw noRoom();
    if (answer.status !== 'shown') throw unreachable();

    this.#marks.set(secret, markOf(answer));
    return true;
  }

  /** Null if the server shows this body already. */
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
    if (!isWithinLimits(body)) return { type: 'outdate', former };

    // The clock keeps the number rising after the server has lost its latest views.
    const number = Math.max((known?.number ?? 0) + 1, atMs);
    const bytes = await sealView(await accessOf(link.secret), link, { number, atMs }, body);
    if (bytes.length > VIEW_BYTES_MAX) return { type: 'outdate', former };
    return { type: 'put', former, tag: await formatTag(link, { number, digest }), bytes };
  }

  async #timed<Result>(work: () => Promise<Result>): Promise<Result> {
    const startMs = this.#environment.now();
    const result = await work();
    this.busyMs += this.#environment.now() - startMs;
    return result;
  }

  /** A refused token counts as `unreachable`, because the ring is about to hear why. */
  async #ask(secret: string, action: MemberAction): Promise<ViewAnswer> {
    const { line, membership } = this.#connection();
    const { place } = await this.#environment.external(accessOf(secret));
    this.#stopped.throwIfAborted();

    const asking = line.ask(place, { ...action, token: membership.token }, this.#stopped);
    const answer = await unlessAborted(asking, this.#stopped, reason => reason);
    const isRefused = ['busy', 'refused', 'secret-changed', 'vault-deleted'].includes(
      answer?.status ?? '',
    );
    if (!answer || isRefused) throw unreachable();
    return answer;
  }

  #connection(): { line: ViewLine; membership: Membership } {
    const ring = this.#ring;
    const membership = membershipOf(ring);
    const signaling = signalingOf(ring);
    const line = simulatedViewLines.get(ring) ?? (signaling !== null && new HttpLine(signaling));
    if (membership && line) return { line, membership };
    throw noVault();
  }
}

function noVault(): ReadLinkError {
  const text = 'a read link needs a network with a vault: join with secret, signaling and vault';
  return new ReadLinkError('unsupported', text);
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
