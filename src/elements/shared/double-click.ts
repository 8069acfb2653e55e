/**
 * Makes a double click act once. Its first click may move the next row of a list under the pointer, so the buttons of
 * `root` ignore the further clicks. The exceptions are a button with `data-repeats`, which people press in quick
 * succession, and slotted content, which belongs to the page.
 */
export function ignoreRepeatedClicks(root: Node): void {
  const onClick = (event: Event): void => {
    if (!((event as UIEvent).detail > 1)) return;

    const button = (event.target as Element).closest('button:not([data-repeats])');
    if (!root.contains(button)) return;

    event.preventDefault();
    event.stopImmediatePropagation();
  };

  root.addEventListener('click', onClick, { capture: true });
}
