import type { LitElement } from 'lit';

const TIMEOUT_MS = 5_000;

/** Waits until `condition` holds. */
export async function until(condition: () => boolean, what: string): Promise<void> {
  const deadline = performance.now() + TIMEOUT_MS;
  while (!condition()) {
    if (performance.now() > deadline) throw new Error(`waited in vain: ${what}`);
    await new Promise(resolve => requestAnimationFrame(resolve));
  }
}

/** Two frames: what is done once per frame has been done. */
export async function frames(): Promise<void> {
  for (let i = 0; i < 2; i++) await new Promise(resolve => requestAnimationFrame(resolve));
}

/** A place in the page that is empty at the start of each test of the suite that creates it. */
export class Playground {
  #box = document.createElement('div');

  constructor(widthPx = 900) {
    beforeEach(() => {
      this.#box = document.body.appendChild(document.createElement('div'));
      this.widthPx = widthPx;
    });
    afterEach(() => this.clear());
  }

  add<T extends Element>(element: T): T {
    this.#box.append(element);
    return element;
  }

  /** Adds an element with these properties, and waits until it is rendered. */
  show<T extends LitElement>(element: T, properties: Partial<T> = {}): Promise<T> {
    return update(this.add(Object.assign(element, properties)));
  }

  set widthPx(widthPx: number) {
    this.#box.style.width = `${widthPx}px`;
  }

  get box(): HTMLElement {
    return this.#box;
  }

  clear(): void {
    this.#box.remove();
  }
}

/** Sets properties, and waits until the element is rendered. */
export async function update<T extends LitElement>(host: T, properties: Partial<T> = {}) {
  await Object.assign(host, properties).updateComplete;
  return host;
}

/** All elements in the shadow root that `selector` finds. */
export function all<T extends Element = HTMLElement>(host: LitElement, selector: string): T[] {
  return [...host.renderRoot.querySelectorAll<T>(selector)];
}

/** The one element in the shadow root that `selector` finds. */
export function one<T extends Element = HTMLElement>(host: LitElement, selector: string): T {
  const found = all<T>(host, selector);
  if (found.length !== 1) throw new Error(`${selector}: ${found.length} found instead of 1`);
  return found[0]!;
}

export function textOf(element: Element): string {
  return (element.textContent ?? '').replace(/\s+/g, ' ').trim();
}

export function press(target: Element, key: string): void {
  target.dispatchEvent(
    new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true, composed: true }),
  );
}
