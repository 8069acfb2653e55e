import { handedTo, takenBy } from '../../../kit/claims/index.ts';
import type { ClassInfo } from '../classes.ts';
import { ObjectsError } from '../errors.ts';
import type { ClaimRequest } from '../messages.ts';
import { byName, keyOf } from '../refs.ts';
import type { Head, Location } from '../rows.ts';
import { checkVersion, transact, type Workspace } from '../store/workspace.ts';
import { isHost, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';

const CLAIM_TIMEOUT_MS = 8_000;

/** The class, if a call of this tab should take the object with its own commit. */
export function takesWithCall(
  { classes }: Tab,
  ref: Ref,
  location: Location,
): ClassInfo | undefined {
  const info = classes.offered(ref.type, location.oldestVersion);
  const isMobile = (location.placement ?? info?.Class.placement) === 'mobile';
  // A newer version migrates in a commit of its own, which may fail.
  const isSameAge = (info?.version ?? 0) <= location.hostVersion;
  return isMobile && isSameAge && !location.isPinned ? info : undefined;
}

/** Makes this tab the host of an open object, and migrates its state. */
export async function take(
  workspace: Workspace,
  ref: Ref,
  info: ClassInfo,
  isFailover: boolean,
): Promise<void> {
  const { ring, run } = workspace.tab;
  const head = workspace.head(ref) as Head;
  checkVersion(ref, head, info);
  const { holder, epoch, stalls } = (isFailover ? takenBy : handedTo)(head, ring.id);
  const crashes = head.crashes + stalls - head.stalls;
  workspace.change(ref, {
    head: { holder, epoch, stalls, crashes, run, hostVersion: info.version },
  });
  if (head.status === 'live') await workspace.enliven(ref, info);
}

/** Takes the object if its epoch is still that of the request. Resolves to the head after that. */
export async function claim(
  tab: Tab,
  request: ClaimRequest,
  info: ClassInfo,
): Promise<Head | null> {
  const ref = byName(request);
  const { epoch, reason } = request;
  const { workspace: committed } = await transact(
    tab,
    async workspace => {
      // A host that has failed needs no request to pause.
      const head = await workspace.open(ref, reason === 'failover');
      if (head && head.epoch !== epoch) return;
      if (head?.isPinned && (reason === 'move' || reason === 'upgrade')) {
        throw new ObjectsError('pinned', `${keyOf(ref)} is pinned`);
      }
      if (!head || reason === 'create') workspace.conceive(ref);
      await take(workspace, ref, info, reason === 'failover');
    },
    { timeoutMs: CLAIM_TIMEOUT_MS },
  );
  return committed.head(ref);
}

/** Leaves the object without a host, if this tab is its host. The next call or wake finds another. */
export async function release(tab: Tab, ref: Ref): Promise<void> {
  const work = async (workspace: Workspace): Promise<void> => {
    const head = await workspace.open(ref, true);
    if (head && isHost(tab, head)) workspace.change(ref, { head: handedTo(head, null) });
  };
  await transact(tab, work, { timeoutMs: CLAIM_TIMEOUT_MS });
}
