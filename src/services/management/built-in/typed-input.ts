/** Inputs of these types always have a value, which is not typed. */
const UNTYPED = /^(button|checkbox|color|hidden|image|radio|range|reset|submit)$/;

/**
 * Tracks the fields in which the user has typed. It listens to events, because a field's `defaultValue` does not
 * tell: React keeps it equal to the value.
 */
export class TypedInput {
  readonly #fields = new Set<Element>();
  readonly #signal: AbortSignal;
  readonly #watched = new WeakSet<Document>();

  /** Listens until the signal fires. */
  constructor(signal: AbortSignal) {
    this.#signal = signal;
    if (typeof document !== 'undefined') this.#watch(document);
  }

  /** Whether one of these fields is still in the page, and not empty. */
  get exists(): boolean {
    this.#forgetRemoved();
    return [...this.#fields].some(hasText);
  }

  #forgetRemoved(): void {
    for (const field of this.#fields) {
      const isInPage = field.isConnected && field.ownerDocument.defaultView !== null;
      if (!isInPage) this.#fields.delete(field);
    }
  }

  #watch(page: Document): void {
    if (this.#watched.has(page)) return;
    this.#watched.add(page);
    const options = { capture: true, passive: true, signal: this.#signal };
    const onInput = (event: Event): void => {
      this.#forgetRemoved();
      this.#fields.add(event.composedPath()[0] as Element);
    };
    // Rich text editors cancel `beforeinput`, and then no `input` follows.
    for (const type of ['beforeinput', 'input']) page.addEventListener(type, onInput, options);
    // Events do not leave a frame. The window loses the focus when the user enters one.
    const onBlur = (): void => this.#watchFrame(focusedIn(page));
    page.defaultView?.addEventListener('blur', onBlur, { signal: this.#signal });
    this.#scan(page);
  }

  #watchFrame(element: Element | null): void {
    const page = (element as HTMLIFrameElement | null)?.contentDocument;
    if (page) this.#watch(page);
  }

  /** Finds what may have been typed before the listeners were added. */
  #scan(root: Document | ShadowRoot): void {
    for (const element of root.querySelectorAll('*')) {
      const isChanged = isField(element) && element.value !== element.defaultValue;
      const isInUse = element === root.activeElement && (isField(element) || isEditor(element));
      if ((isChanged || isInUse) && hasText(element)) this.#fields.add(element);
      if (element.shadowRoot) this.#scan(element.shadowRoot);
      this.#watchFrame(element);
    }
  }
}

/** Elements of a frame are no instances of this window's classes, so the name decides. */
function isField(element: Element): element is HTMLInputElement | HTMLTextAreaElement {
  return element.localName === 'input' || element.localName === 'textarea';
}

function isEditor(element: Element): boolean {
  return (element as Partial<HTMLElement>).isContentEditable === true;
}

function hasText(element: Element): boolean {
  if (isField(element)) return !UNTYPED.test(element.type) && element.value !== '';
  if (isEditor(element)) return element.textContent.trim() !== '';
  // Any other target hides its text, for example in a closed shadow root.
  return element.localName !== 'select';
}

function focusedIn(root: Document | ShadowRoot): Element | null {
  const { activeElement } = root;
  return activeElement?.shadowRoot ? focusedIn(activeElement.shadowRoot) : activeElement;
}
