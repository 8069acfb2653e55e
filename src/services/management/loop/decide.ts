import * as v from 'valibot';
import { peerSchema } from '../../../kit/claims/index.ts';
import { sizeOf } from '../../collections/sql/index.ts';
import type { Value } from '../../../index.ts';
import { invalid } from '../errors.ts';
import { checkArgument, quantitySchema, finiteSchema } from '../schemas.ts';
import type { ActionContext, CommandLoop, SettingLoop, Situation } from './definition.ts';
import type { Definition, Loop } from './loop.ts';
import { formatNumber, type Effect } from './record.ts';
import { isWorthwhile, stepFrom } from './rules.ts';

/** A step that the analysis asks for, within the bounds of rules 2 and 7. */
export interface Decision {
  readonly effect: Effect;
  readonly text: string;
  readonly memory: Value | undefined;
  /** 1 or -1. A step with another direction than the last one is a reversal. */
  readonly direction: number;
  /** The setting before the step. */
  readonly setting: number | null;
}

const NO_STEP = 'no step would help';

const valueUpTo = (kibibytes: number): v.GenericSchema =>
  v.custom(
    input => input !== undefined && sizeOf(input as Value) <= kibibytes * 1024,
    `expected plain data of at most ${kibibytes} KiB`,
  );
const reasoned = { why: v.string(), memory: v.optional(valueUpTo(4)) };
const changeSchema = v.object({ ...reasoned, change: finiteSchema });
const orderSchema = v.object({
  ...reasoned,
  command: valueUpTo(16),
  tab: v.optional(peerSchema),
  cost: v.optional(v.object({ before: finiteSchema, after: finiteSchema, move: quantitySchema })),
});

/** Runs the analysis. Returns a decision, or the reason why there is none. */
export async function decide(
  loop: Loop,
  situation: Situation<unknown>,
): Promise<Decision | string> {
  const { kind, of } = loop.definition;
  return kind === 'setting' ? decideChange(loop, of, situation) : decideOrder(of, situation);
}

async function decideChange(
  loop: Loop,
  definition: SettingLoop<unknown>,
  situation: Situation<unknown>,
): Promise<Decision | string> {
  const { actuator } = definition;
  const setting = await actuator.get();
  checkArgument('the result of get', finiteSchema, setting);
  const wish = definition.analyse({ ...situation, setting });
  if (wish === null) return NO_STEP;
  checkArgument('the result of analyse', changeSchema, wish);
  const next = stepFrom(setting, wish.change, loop.rangeOf(actuator));
  if (next === setting) return wish.change === 0 ? NO_STEP : `${actuator.name} is at its limit`;
  return {
    effect: { type: 'set', setting: next },
    text: `${actuator.name} from ${formatNumber(setting)} to ${formatNumber(next)}: ${wish.why}`,
    memory: wish.memory,
    direction: Math.sign(next - setting),
    setting,
  };
}

function decideOrder(
  definition: CommandLoop<unknown>,
  situation: Situation<unknown>,
): Decision | string {
  const order = definition.analyse(situation);
  if (order === null) return NO_STEP;
  checkArgument('the result of analyse', orderSchema, order);
  const { command, tab = null, cost, why, memory } = order;
  if (definition.actuator.isPlacement && !cost) {
    throw invalid('an order that places something needs a cost');
  }
  if (definition.scope === 'tab' && tab !== null) {
    throw invalid(`only a ring loop can send an order to a tab`);
  }
  if (cost && !isWorthwhile(cost)) return 'the best move gains no more than it costs';
  const direction = situation.side === 'above' ? 1 : -1;
  return { effect: { type: 'command', command, tab }, text: why, memory, direction, setting: null };
}

/** Moves the actuator in this tab. */
export async function actuate(
  { kind, of }: Definition,
  effect: Effect,
  action: ActionContext,
): Promise<void> {
  if (kind === 'setting' && effect.type === 'set') await of.actuator.set(effect.setting, action);
  else if (kind === 'command' && effect.type === 'restore') await of.actuator.restore?.(action);
  else if (kind === 'command' && effect.type === 'command') {
    await of.actuator.apply(effect.command, action);
  } else throw new Error(`the loop ${of.name} has another kind of actuator in this tab`);
}
