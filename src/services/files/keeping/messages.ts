import * as v from 'valibot';
import { hasLeft } from '../../../kit/errors.ts';
import { TabringError, type PeerId } from '../../../index.ts';
import type { RingPort } from './port.ts';
import { diskIdSchema, fileIdSchema } from './record.ts';

/** A disk answers `working` to `keep` after this time, and is then asked again. */
export const WORKING_MS = 20_000;

/** A disk that does not answer a question within this time is absent. */
const PROBE_TIMEOUT_MS = 2_000;

const requestSchema = v.variant('type', [
  /** Is the disk there? */
  v.object({ type: v.literal('ping'), disk: diskIdSchema }),
  /** Does the disk keep the whole file? */
  v.object({ type: v.literal('holds'), disk: diskIdSchema, id: fileIdSchema }),
  /** Asks the disk to become a keeper of the file. */
  v.object({ type: v.literal('keep'), disk: diskIdSchema, id: fileIdSchema }),
]);

const answerSchema = v.picklist(['yes', 'no', 'working', 'full', 'failed']);

export type DiskRequest = v.InferOutput<typeof requestSchema>;

/** `no` and `full` are refusals. After `failed`, another attempt may succeed. */
export type Answer = v.InferOutput<typeof answerSchema>;

export function parseRequest(value: unknown): DiskRequest | null {
  const result = v.safeParse(requestSchema, value);
  return result.success ? result.output : null;
}

/** Resolves to `failed` if the peer gives no valid answer in time. */
export async function ask(port: RingPort, peer: PeerId, request: DiskRequest): Promise<Answer> {
  const timeoutMs = request.type === 'keep' ? 1.5 * WORKING_MS : PROBE_TIMEOUT_MS;
  try {
    const answer = await port.request(peer, request, timeoutMs);
    return v.is(answerSchema, answer) ? answer : 'failed';
  } catch (error) {
    if (error instanceof TabringError && !hasLeft(error)) return 'failed';
    throw error;
  }
}
