/*
 * A double click acts once. Its first click may move the next row of a list under the pointer, so buttons and links
 * ignore the further clicks. The exception is a button with `data-repeats`, which people press in quick succession.
 */
addEventListener(
  'click',
  event => {
    if (event.detail <= 1) return;

    const control = event
      .composedPath()
      .find(target => target instanceof HTMLButtonElement || target instanceof HTMLAnchorElement);
    if (!control || control.hasAttribute('data-repeats')) return;

    event.preventDefault();
    event.stopImmediatePropagation();
  },
  { capture: true },
);
