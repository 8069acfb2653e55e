import * as v from 'valibot';
import type { Context } from './port.ts';
import { tolerate } from './routine.ts';
import { MERGE_MS, SKEW_MS } from './timing.ts';

const noteSchema = v.object({
  /** The lineage in which the disk was last served. */
  lineage: v.string(),
  /** Former lineages whose rows have not all arrived in the current one. */
  unmerged: v.array(
    v.object({ id: v.string(), leftAt: v.number(), isUnconfirmed: v.exactOptional(v.boolean()) }),
  ),
  scrubbedAt: v.number(),
  /** The last file whose hashes were checked. */
  scrubbedId: v.string(),
});

type Content = v.InferOutput<typeof noteSchema>;
type Left = Content['unmerged'][number];

/** What a keeper remembers on its own disk, because it must outlast the ring's store. */
export class Note {
  readonly #context: Context;
  #content: Content | null = null;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Whether the current lineage has every pin that was made in the disk's former lineages. */
  get isMerged(): boolean {
    const content = this.#content;
    return content?.lineage === this.#context.port.lineage.id && content.unmerged.length === 0;
  }

  /** Whether the disk has left a lineage within this time, and the rows of that lineage may be on their way. */
  isMergingWithin(ms: number): boolean {
    const { time, lineage } = this.#context.port;
    const content = this.#content;
    if (content?.lineage !== lineage.id) return true;
    return content.unmerged.some(({ leftAt }) => Math.abs(time.now() - leftAt) < ms);
  }

  get scrub(): Pick<Content, 'scrubbedAt' | 'scrubbedId'> {
    return this.#content ?? { scrubbedAt: 0, scrubbedId: '' };
  }

  /** Notes a change of lineage, and forgets former lineages that have merged or were left long ago. */
  async refresh(): Promise<void> {
    const { lineage, time } = this.#context.port;
    const former = this.#content ?? (await this.#read());
    const leftNow = (id: string): Left => ({
      id,
      leftAt: time.now(),
      isUnconfirmed: !time.isConfirmed,
    });
    const left = former.lineage === lineage.id ? [] : [leftNow(former.lineage)];
    if (former.unmerged.length > 0) await time.ready();
    const unmerged: Left[] = [];
    for (const noted of [...former.unmerged, ...left]) {
      // The time of a single clock may be wrong, so the period begins again when two agree.
      const isDoubtful = noted.isUnconfirmed === true || noted.leftAt > time.now() + SKEW_MS;
      const one = isDoubtful && time.isConfirmed ? leftNow(noted.id) : noted;
      const isOld = one.leftAt <= time.cutoff(MERGE_MS);
      if (!isOld && !(await lineage.hasMerged(one.id))) unmerged.push(one);
    }
    const isSame =
      left.length === 0 && JSON.stringify(unmerged) === JSON.stringify(former.unmerged);
    if (this.#content && isSame) return;
    await this.#write({ ...former, lineage: lineage.id, unmerged });
  }

  async onScrubbed(scrubbedId: string): Promise<void> {
    const scrubbedAt = this.#context.port.time.now();
    if (this.#content) await this.#write({ ...this.#content, scrubbedAt, scrubbedId });
  }

  async #read(): Promise<Content> {
    const { port, disk } = this.#context;
    const stored = v.safeParse(noteSchema, await disk.readNote(), { abortEarly: true });
    if (stored.success) return stored.output;
    const scrubbedAt = port.time.now();
    return { lineage: port.lineage.id, unmerged: [], scrubbedAt, scrubbedId: '' };
  }

  async #write(content: Content): Promise<void> {
    // A full disk must still be able to delete files, so a failed write is not fatal. The next tab derives the same.
    this.#content = content;
    await this.#context.disk.writeNote(content).catch(tolerate(this.#context.port.environment));
  }
}
