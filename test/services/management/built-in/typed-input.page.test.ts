import { expect } from 'chai';
import { ManagedTabs } from '../../../../bench/management/simulated/managed-tabs.ts';
import { TypedInput } from '../../../../src/services/management/built-in/typed-input.ts';

describe('typed input', () => {
  let stage: HTMLElement;
  let closing: AbortController;

  beforeEach(() => {
    stage = document.body.appendChild(document.createElement('div'));
    closing = new AbortController();
  });

  afterEach(() => {
    stage.remove();
    closing.abort();
  });

  function add(html: string, parent: ParentNode & Node = stage): HTMLInputElement {
    parent.append(document.createRange().createContextualFragment(html));
    return parent.lastElementChild as HTMLInputElement;
  }

  /** The browser edits the element and fires its events, as it does for a key. */
  function type(element: HTMLElement, text: string): void {
    element.focus();
    element.ownerDocument.execCommand('selectAll');
    element.ownerDocument.execCommand(text ? 'insertText' : 'delete', false, text);
  }

  for (const html of ['<input>', '<textarea></textarea>', '<div contenteditable></div>']) {
    it(`lasts until ${html} is empty or removed`, () => {
      const typed = new TypedInput(closing.signal);
      const field = add(html, add('<div></div>').attachShadow({ mode: 'open' }));
      expect(typed.exists).to.equal(false);
      type(field, 'half a letter');
      field.defaultValue = field.value; // As React does.
      expect(typed.exists).to.equal(true);
      type(field, '');
      expect(typed.exists).to.equal(false);
      type(field, 'again');
      expect(typed.exists).to.equal(true);
      field.remove();
      expect(typed.exists).to.equal(false);
    });
  }

  it('includes what was typed before, but not defaults and ticks', () => {
    add('<input value="a default">');
    const box = add('<input type="checkbox">');
    const typed = new TypedInput(closing.signal);
    box.click();
    expect(typed.exists).to.equal(false);
    closing.abort();
    type(add('<textarea></textarea>'), 'half a letter');
    box.focus();
    expect(typed.exists, 'it still listens').to.equal(false);
    expect(new TypedInput(closing.signal).exists).to.equal(true);
  });

  it('keeps rejuvenation from restarting the tab', () => {
    const world = new ManagedTabs(
      { seed: 1 },
      { rejuvenation: { ageMsMin: 0, isHiddenOnly: false } },
    );
    return world.run(async () => {
      let isRestarted = false;
      const restart = (): boolean => (isRestarted = true);
      const field = add('<textarea></textarea>');
      type(field, 'half a letter');
      await world.open({ manage: { version: '2', restart } });
      await world.open({ join: { role: 'guest' }, manage: { version: '1', restart } });
      world.hurry();
      expect(await world.until(() => isRestarted, 20_000)).to.equal(false);
      type(field, '');
      expect(await world.until(() => isRestarted, 20_000)).to.equal(true);
    });
  });

  it('includes a frame that was added later', () => {
    const typed = new TypedInput(closing.signal);
    add('<button></button>').focus();
    const frame = stage.appendChild(document.createElement('iframe'));
    type(add('<input>', frame.contentDocument!.body), 'half a letter');
    expect(typed.exists).to.equal(true);
    frame.remove();
    expect(typed.exists).to.equal(false);
  });
});
