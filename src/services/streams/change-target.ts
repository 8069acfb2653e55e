/** An object that fires `change` when its state or its error has changed. */
export class ChangeTarget extends EventTarget {
  /** Adds a listener, and returns a function that removes it. */
  on(type: 'change', listener: (event: Event) => void): () => void {
    this.addEventListener(type, listener);
    return () => this.removeEventListener(type, listener);
  }
}
