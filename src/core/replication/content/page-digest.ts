import type { ReplicaReadRangeOk, ReplicaReadSetOk } from '../replica-message.ts';
import { digestOfItems } from './digest.ts';
import type { Version } from './version.ts';

/** An owner's answer with one portion of a partition. */
export type PortionOk = ReplicaReadSetOk | ReplicaReadRangeOk;

/** Equal for portions with the same versions of the same elements, deletions included. */
export function digestOfElements(
  elements: readonly { readonly element: string; readonly version: Version }[],
): string {
  return digestOfItems(elements.map(({ element, version }) => ({ key: element, version })));
}

/**
 * The answers as they would be if each owner had sent its elements in place of a digest. Null if a digest matches no
 * answer with elements: that owner may know of a newer commit.
 */
export function withElements(answers: readonly PortionOk[]): PortionOk[] | null {
  if (!answers.some(answer => 'digest' in answer)) return [...answers];
  const sent = answers.filter(answer => !('digest' in answer));
  const known = new Map(sent.map(({ elements }) => [digestOfElements(elements), elements]));
  const filled: PortionOk[] = [];
  for (const answer of answers) {
    const elements = 'digest' in answer ? known.get(answer.digest) : answer.elements;
    if (!elements) return null;
    filled.push({ ...answer, elements });
  }
  return filled;
}
