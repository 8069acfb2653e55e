/**
 * The line below the seats, which reports the last press. Other tabs can make that report untrue, as when they free a
 * seat of this tab. The line then returns to its first text.
 */
export class StatusLine {
  readonly #element: HTMLElement;
  readonly #firstText: string;
  #isTrue: (() => boolean) | undefined;
  /** A call can return before the seats show its result. So a report ends only after it was true once. */
  #wasTrue = false;

  constructor(element: HTMLElement) {
    this.#element = element;
    this.#firstText = element.textContent;
  }

  /** Without `isTrue`, the text stays until the next one. */
  say(text: string, isTrue?: () => boolean): void {
    // A screen reader would read an unchanged text again.
    if (this.#element.textContent !== text) this.#element.textContent = text;
    this.#isTrue = isTrue;
    this.#wasTrue = isTrue?.() ?? false;
  }

  /** Called when the seats or the ring have changed. */
  check(): void {
    if (this.#isTrue?.()) this.#wasTrue = true;
    else if (this.#wasTrue) this.clear();
  }

  clear(): void {
    this.say(this.#firstText);
  }
}
