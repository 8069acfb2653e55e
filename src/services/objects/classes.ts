import type { Value } from '../../index.ts';
import { describe } from '../../kit/checks.ts';
import { checkWhere, matches } from './arguments.ts';
import { checks, invalid, ObjectsError, toErrorData } from './errors.ts';
import { LIMITS } from './limits.ts';
import { checkType } from './refs.ts';
import { RingObject } from './ring-object.ts';
import type { Attributes, ObjectClass } from './types.ts';
import { clone, pack } from './values.ts';

const HOOKS = new Set(['constructor', 'alarm', 'activate']);
const VERSION_MAX = 1_000_000;

/** A validated class. It is known by `static type` alone, as minifiers rename classes. */
export class ClassInfo {
  readonly Class: ObjectClass;
  readonly type: string;
  readonly version: number;
  readonly oldestVersion: number;
  readonly leaseMs: number | null;
  readonly isStanding: boolean;
  readonly hasAlarm: boolean;
  readonly methods: ReadonlySet<string>;
  readonly reads: ReadonlySet<string>;

  constructor(Class: ObjectClass) {
    if (typeof Class !== 'function' || !(Class.prototype instanceof RingObject)) {
      throw invalid(`expected a class that extends RingObject, got ${describe(Class)}`);
    }
    const { version = 1, compatibleFrom = version, leaseMs, reads = [] } = Class;
    this.Class = Class;
    this.type = checkType(Class.type);
    this.version = checks.integer(`${this.type}.version`, version, [1, VERSION_MAX]);
    this.oldestVersion = checks.integer(`${this.type}.compatibleFrom`, compatibleFrom, [
      1,
      version,
    ]);
    this.leaseMs =
      leaseMs === undefined
        ? null
        : checks.integer(`${this.type}.leaseMs`, leaseMs, [1_000, 2 ** 45]);
    this.isStanding = 'activate' in Class.prototype;
    this.hasAlarm = 'alarm' in Class.prototype;
    this.methods = methodsOf(Class);
    if (!Array.isArray(reads)) throw invalid(`${this.type}.reads must be an array of method names`);
    this.reads = new Set(reads);
    this.#checkStatics();
  }

  #checkStatics(): void {
    const { type } = this;
    const { accepts = {}, migrate = {}, needs = {}, placement, create, merge } = this.Class;
    for (const name of [...this.reads, ...Object.keys(checks.object(`${type}.accepts`, accepts))]) {
      if (!this.methods.has(name)) {
        throw invalid(`${type} lists ${describe(name)}, which is not one of its methods`);
      }
    }
    for (const [name, schema] of Object.entries(accepts)) {
      if (typeof schema?.['~standard']?.validate === 'function') continue;
      throw invalid(`${type}.accepts.${name} must be a Standard Schema of the array of arguments`);
    }
    const steps = Object.entries(checks.object(`${type}.migrate`, migrate));
    checks.optional('function', { [`${type}.create`]: create, [`${type}.merge`]: merge });
    for (const [from, step] of steps) {
      checks.optional('function', { [`${type}.migrate[${from}]`]: step });
    }
    if (placement !== undefined && placement !== 'stationary' && placement !== 'mobile') {
      throw checks.refusal(`${type}.placement`, "'stationary' or 'mobile'", placement);
    }
    if (typeof needs !== 'function') checkWhere(needs, `${type}.needs`);
  }

  /** Throws `unknown-method` unless the method can be called from outside. */
  checkMethod(method: string): void {
    if (this.methods.has(method)) return;
    const text = `${this.type} has no method ${describe(method)} in version ${this.version}`;
    throw new ObjectsError('unknown-method', text);
  }

  /** Whether a tab with this offer may host the class. */
  fits(offer: Attributes): boolean {
    const { needs = {} } = this.Class;
    return typeof needs === 'function' ? needs(offer) : matches(offer, needs);
  }

  /** Validates and copies a state. */
  packState(state: unknown): ReturnType<typeof pack> {
    return pack(state, `the state of ${this.type}`, LIMITS.stateBytes);
  }

  /** The stored state in this version, or a new state. Throws `migration-failed`. */
  stateFrom(stored: { readonly version: number; readonly value: Value } | null): Value {
    if (!stored) return this.packState(this.Class.create ? this.Class.create() : {}).value;
    let { value } = stored;
    for (let from = stored.version; from < this.version; from++) {
      try {
        const step = this.Class.migrate?.[from];
        if (!step) throw new Error(`static migrate has no function for version ${from}`);
        value = this.packState(step(clone(value) as never)).value;
      } catch (cause) {
        const text = `${this.type} cannot migrate from version ${from}: ${toErrorData(cause).message}`;
        throw new ObjectsError('migration-failed', text, { cause });
      }
    }
    return value;
  }

  /** The arguments as `static accepts` returns them. Throws `invalid-argument`. */
  async accept(method: string, args: unknown[]): Promise<unknown[]> {
    const { accepts = {} } = this.Class;
    if (!Object.hasOwn(accepts, method)) return args;
    const result = await accepts[method]?.['~standard'].validate(args);
    if (!result?.issues) return Array.isArray(result?.value) ? result.value : args;
    const [{ message, path = [] } = { message: 'refused' }] = result.issues;
    const where = path.map(step => String(typeof step === 'object' ? step.key : step)).join('.');
    throw invalid(
      `${this.type}.${method} refuses ${where ? `argument ${where}` : 'its arguments'}: ${message}`,
    );
  }
}

/** The methods of the class and its superclasses below `RingObject`. */
function methodsOf(Class: ObjectClass): Set<string> {
  const methods = new Set<string>();
  let prototype = Class.prototype as object;
  while (prototype !== RingObject.prototype) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (HOOKS.has(name)) continue;
      if (name === 'then' || Object.hasOwn(RingObject.prototype, name)) {
        throw invalid(`${Class.type} must not define ${name}: RingObject reserves that name`);
      }
      if (typeof value === 'function') methods.add(name);
    }
    prototype = Object.getPrototypeOf(prototype) as object;
  }
  return methods;
}

/** The classes that a tab has, and its offer to host them. */
export class Classes {
  attributes: Attributes = {};
  isOffering = true;
  readonly #infos = new Map<string, ClassInfo>();
  readonly #hosted = new Set<string>();

  get types(): string[] {
    return [...this.#infos.keys()];
  }

  add(info: ClassInfo, isHosted: boolean): void {
    if (this.find(info.type)?.Class !== info.Class) this.#infos.set(info.type, info);
    if (isHosted) this.#hosted.add(info.type);
    else this.#hosted.delete(info.type);
  }

  find(type: string): ClassInfo | undefined {
    return this.#infos.get(type);
  }

  /** Throws `invalid-argument` if the class is not registered. */
  get(type: string): ClassInfo {
    const info = this.#infos.get(type);
    if (info) return info;
    throw invalid(`this tab has no class of type ${describe(type)}; add it to the option classes`);
  }

  /** The class, if this tab can go on hosting an object that needs at least this version. */
  runnable(type: string, oldestVersion = 0): ClassInfo | undefined {
    const info = this.#hosted.has(type) ? this.#infos.get(type) : undefined;
    return info && info.version >= oldestVersion && info.fits(this.attributes) ? info : undefined;
  }

  /** The same for an object that it does not host yet. */
  offered(type: string, oldestVersion = 0): ClassInfo | undefined {
    return this.isOffering ? this.runnable(type, oldestVersion) : undefined;
  }
}
