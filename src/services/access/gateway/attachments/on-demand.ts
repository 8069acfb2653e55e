import type { Transaction } from '../../../../index.ts';
import { attachers, onDemand, type Attacher } from '../../../collections/remote/gateway-side.ts';
import type { User } from '../../protocol/levels.ts';
import type { Caller, Services } from '../services.ts';

/** One attempt to commit a batch. */
export interface Attempt {
  readonly tx: Transaction;
  readonly user: User;
  /** Whether the ring has just refused the batch as full. A new attachment is then refused for good. */
  readonly isFull: boolean;
}

export const loadFileCalls = /* @__PURE__ */ onDemand(() => import('./file-calls.ts'));
const loadAttacher = /* @__PURE__ */ onDemand(() => import('./attacher.ts'));

/** Has every file that this transaction attaches checked and counted for the user. */
export function guardAttachments(services: Services, caller: Caller, attempt: Attempt): void {
  let attacher: Promise<Attacher> | undefined;
  const create = async (): Promise<Attacher> =>
    new (await loadAttacher(services.ring)).ClientAttacher(services, caller, attempt);
  attachers.set(attempt.tx, () => (attacher ??= create()));
}
