/** What `rooms.test.ts` can do in a page of Rooms, in either browser. */
export type RoomsPage = ReturnType<typeof roomsPage>;

/**
 * Runs in the page before its scripts, so it uses nothing else of this file. It delays each message of a data channel
 * by 50 ms, which makes a round trip of 100 ms.
 */
export function roomsPage() {
  const errors: string[] = [];
  addEventListener('error', ({ message }) => errors.push(message));
  addEventListener('unhandledrejection', ({ reason }) => errors.push(String(reason)));

  const sent: { readonly channel: RTCDataChannel; readonly text: string }[] = [];
  let trap: { readonly text: string; readonly what: 'write' | 'answer' } | null = null;
  /** The messages of a stalled line, in both directions; null while it works. */
  let held: (() => void)[] | null = null;

  const { send, addEventListener: listen } = RTCDataChannel.prototype;
  RTCDataChannel.prototype.send = function (this: RTCDataChannel, data: unknown): void {
    const copy = structuredClone(data) as Uint8Array<ArrayBuffer>;
    const text = typeof data === 'string' ? data : new TextDecoder().decode(copy);
    const pass = (): void =>
      void setTimeout(() => {
        if (this.readyState !== 'open') return;
        sent.push({ channel: this, text });
        send.call(this, copy);
      }, 50);
    const caught = trap && text.includes(trap.text) && trap.what;
    if (caught === 'write') held ??= [];
    if (held) held.push(pass);
    else pass();
    if (caught === 'answer') held ??= [];
  };
  RTCDataChannel.prototype.addEventListener = function (
    this: RTCDataChannel,
    type: string,
    listener: unknown,
  ): void {
    const call = listener as (event: Event) => void;
    listen.call(this, type, event =>
      held && type === 'message' ? held.push(() => call(event)) : call(event),
    );
  };

  const all = (selector: string): HTMLElement[] =>
    [document, ...Array.from(document.querySelectorAll('*'), each => each.shadowRoot)].flatMap(
      root => [...(root?.querySelectorAll<HTMLElement>(selector) ?? [])],
    );

  return {
    errors: () => errors,
    texts: (selector: string) =>
      all(selector).map(each => each.textContent.replaceAll(/\s+/g, ' ').trim()),
    click: (selector: string) => all(selector)[0]!.click(),
    submit(section: string, text: string): void {
      const field = all(`[aria-label="${section}"] [name=text]`)[0] as HTMLInputElement;
      field.value = text;
      field.form!.requestSubmit();
    },
    /** Stalls the line before the write with this text has passed, or right after it. */
    stall: (what: 'write' | 'answer', text: string) => void (trap = { what, text }),
    isStalled: () => held !== null,
    /** Loses what has waited, or delivers it. */
    resume(fate: 'lose' | 'deliver'): void {
      const waiting = held!;
      trap = held = null;
      if (fate === 'deliver') for (const deliver of waiting) deliver();
    },
    /** Over how many links this text was sent. */
    linkCount: (part: string) =>
      new Set(sent.filter(({ text }) => text.includes(part)).map(({ channel }) => channel)).size,
  };
}
