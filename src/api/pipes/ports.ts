import type { TabringError } from '../../core/kernel/errors.ts';
import type { PeerOp, PeerResult } from '../../core/peer/contract.ts';
import type { Session, SessionDriver } from '../../runtime/session-contract.ts';
import type { Environment } from '../platform/environment.ts';
import type { GivingUp } from '../calls/give-up.ts';

/** What pipes need of their `Tabring`. */
export interface PipePorts {
  readonly environment: Environment;
  /** The driver of the latest session; null while it starts. */
  driver(): SessionDriver | null;
  /** Resolves when the peer is on a ring. Throws `left`. */
  ready(): Promise<Session>;
  call(op: PeerOp, patience: GivingUp): Promise<PeerResult>;
  uploadKbps(): number | null;
  /** Reports a fault that no call's rejection reports. */
  onProblem(error: TabringError): void;
}
