import type { Role } from '../../../index.ts';
import type { Space, WaitOptions } from '../../objects/index.ts';
import type { Kit } from '../kit.ts';
import { startBalance, type BalanceSettings } from './balance/balance.ts';
import { startCaching, type Cache, type CachingSettings } from './caching/caching.ts';
import { Interruptions } from './interruptions.ts';
import { startOverload, type OverloadSettings } from './overload/overload.ts';
import { startPlacement, type PlacementSettings } from './placement/placement.ts';
import { startProtection, type ProtectionSettings } from './protection/protection.ts';
import { startRejuvenation, type RejuvenationSettings } from './rejuvenation.ts';
import { startReliability, type ReliabilitySettings } from './reliability/reliability.ts';
import { Witness } from './reliability/witness.ts';
import { Deployments, type Deployment } from './repair/deployments.ts';
import type { DeploymentDescription } from './repair/description.ts';
import { Examiner } from './repair/examine.ts';
import { startRepair, type RepairSettings } from './repair/repair.ts';
import { isServing } from './shared.ts';
import { TabProbe } from './tab-probe.ts';
import { startUpkeep, type UpkeepSettings } from './upkeep.ts';
import { Withdrawal } from './withdrawal.ts';

/** The options of `manage` that concern the built-in loops. */
export interface BuiltInOptions {
  /** Restarts this page, usually by `location.reload()`. Without it, rejuvenation only advises. */
  readonly restart?: (() => unknown) | undefined;
  /** For a tab that has joined as a guest: the role to which the reliability loop promotes it. */
  readonly promoteTo?: Extract<Role, 'auto' | 'member'> | undefined;
}

/** What the built-in loops add to a manager. */
export interface BuiltInApi {
  /** Reads that may be old. */
  readonly cache: Cache;
  /**
   * Stores a description, creates and binds its parts, and has the repair loop keep them so. Deploying the same
   * description again changes nothing.
   *
   * @throws ManagementError `invalid-argument`, with the `path` of the error; `limit` for a ninth deployment.
   */
  deploy(description: DeploymentDescription, options?: WaitOptions): Promise<Deployment>;
}

/** The fields of the built-in loops in the policy. */
export interface BuiltInPolicy {
  readonly repair?: Partial<RepairSettings>;
  readonly protection?: Partial<ProtectionSettings>;
  readonly reliability?: Partial<ReliabilitySettings>;
  readonly overload?: Partial<OverloadSettings>;
  readonly balance?: Partial<BalanceSettings>;
  readonly placement?: Partial<PlacementSettings>;
  readonly caching?: Partial<CachingSettings>;
  readonly rejuvenation?: Partial<RejuvenationSettings>;
  readonly upkeep?: Partial<UpkeepSettings>;
}

/** Adds the nine built-in loops. */
export function startBuiltIns(
  kit: Kit,
  options: BuiltInOptions & { readonly space: Space; readonly version?: string | undefined },
): BuiltInApi {
  const { space, restart, promoteTo, version } = options;
  const interruptions = new Interruptions(kit);
  const withdrawal = new Withdrawal(space);
  const witness = new Witness();
  const probe = new TabProbe(kit, space);
  const examiner = new Examiner(space, probe);
  const deployments = new Deployments(space, examiner, kit.signal);
  kit.attributes(() => ({ unsettled: isServing(kit.ring) && !interruptions.isBusy ? 0 : 1 }));
  startRepair(kit, { space, examiner, deployments });
  startProtection(kit, witness);
  startReliability(kit, { witness, interruptions, promoteTo });
  startOverload(kit, { space, withdrawal });
  startBalance(kit, interruptions);
  startPlacement(kit, { space, probe, isPrescribed: ref => deployments.prescribes(ref) });
  const cache = startCaching(kit);
  startRejuvenation(kit, { restart, version, interruptions, withdrawal });
  startUpkeep(kit);
  return { cache, deploy: (description, waiting) => deployments.deploy(description, waiting) };
}
