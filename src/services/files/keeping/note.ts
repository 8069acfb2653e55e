import * as v from 'valibot';
import type { Context } from './port.ts';
import { tolerate } from './routine.ts';
import { MERGE_MS } from './timing.ts';

const noteSchema = v.object({
  /** The lineage in which the disk was last served. */
  lineage: v.string(),
  /** Former lineages whose rows have not all arrived in the current one. */
  unmerged: v.array(v.object({ id: v.string(), leftAt: v.number() })),
  scrubbedAt: v.number(),
  /** The last file whose hashes were checked. */
  scrubbedId: v.string(),
});

type Content = v.InferOutput<typeof noteSchema>;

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
    const { environment, lineage } = this.#context.port;
    const content = this.#content;
    if (content?.lineage !== lineage.id) return true;
    return content.unmerged.some(({ leftAt }) => environment.wallMs() - leftAt < ms);
  }

  get scrub(): Pick<Content, 'scrubbedAt' | 'scrubbedId'> {
    return this.#content ?? { scrubbedAt: 0, scrubbedId: '' };
  }

  /** Notes a change of lineage, and forgets former lineages that have merged or were left long ago. */
  async refresh(): Promise<void> {
    const { lineage, environment } = this.#context.port;
    const nowMs = environment.wallMs();
    const former = this.#content ?? (await this.#read());
    const left = former.lineage === lineage.id ? [] : [{ id: former.lineage, leftAt: nowMs }];
    const unmerged: Content['unmerged'] = [];
    for (const one of [...former.unmerged, ...left]) {
      if (nowMs - one.leftAt < MERGE_MS && !(await lineage.hasMerged(one.id))) unmerged.push(one);
    }
    const isSame = left.length === 0 && unmerged.length === former.unmerged.length;
    if (this.#content && isSame) return;
    await this.#write({ ...former, lineage: lineage.id, unmerged });
  }

  async onScrubbed(scrubbedId: string): Promise<void> {
    const scrubbedAt = this.#context.port.environment.wallMs();
    if (this.#content) await this.#write({ ...this.#content, scrubbedAt, scrubbedId });
  }

  async #read(): Promise<Content> {
    const { port, disk } = this.#context;
    const stored = v.safeParse(noteSchema, await disk.readNote());
    if (stored.success) return stored.output;
    const scrubbedAt = port.environment.wallMs();
    return { lineage: port.lineage.id, unmerged: [], scrubbedAt, scrubbedId: '' };
  }

  async #write(content: Content): Promise<void> {
    // A full disk must still be able to delete files, so a failed write is not fatal. The next tab derives the same.
    this.#content = content;
    await this.#context.disk.writeNote(content).catch(tolerate(this.#context.port.environment));
  }
}
