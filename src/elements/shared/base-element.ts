import {
  LitElement,
  supportsAdoptingStyleSheets,
  unsafeCSS,
  type CSSResultGroup,
  type CSSResultOrNative,
} from 'lit';
import { ignoreRepeatedClicks } from './double-click.ts';
import { followText } from './follow-text.ts';
import { windowOf } from './window-of.ts';

/**
 * The base class of the library's elements. It adapts them to the page that contains them: their colours follow its
 * text, their styles work in the document of a frame or popup, and they read the markup of a server that renders JSX.
 * A double click on one of their buttons acts once.
 */
export abstract class BaseElement extends LitElement {
  /** The document whose style sheets the shadow root has. */
  #styledIn: Document | undefined;

  /** A server writes the prop `ringRole` as the attribute `ringrole`, and hydration sets no properties. */
  static override get observedAttributes(): string[] {
    return [...super.observedAttributes, ...aliasesOf(this).keys()];
  }

  protected static override finalizeStyles(styles?: CSSResultGroup): CSSResultOrNative[] {
    return super
      .finalizeStyles(styles)
      .map(style => ('cssText' in style ? unsafeCSS(followText(style.cssText)) : style));
  }

  override attributeChangedCallback(name: string, old: string | null, value: string | null): void {
    super.attributeChangedCallback(aliasesOf(this.#class).get(name) ?? name, old, value);
  }

  /** A style sheet belongs to one document. Another one refuses it, and drops it from an element that moves there. */
  override connectedCallback(): void {
    super.connectedCallback();
    const { shadowRoot, ownerDocument } = this;
    if (this.#styledIn === ownerDocument || !shadowRoot || !supportsAdoptingStyleSheets) return;
    if (!ownerDocument.defaultView) return; // Nothing shows this document.
    this.#styledIn = ownerDocument;
    shadowRoot.adoptedStyleSheets = this.#class.elementStyles.map(style => {
      const sheet = new (windowOf(this).CSSStyleSheet)();
      sheet.replaceSync(textOf(style));
      return sheet;
    });
  }

  protected override createRenderRoot(): HTMLElement | DocumentFragment {
    const root = this.#createRoot();
    ignoreRepeatedClicks(root);
    return root;
  }

  #createRoot(): HTMLElement | DocumentFragment {
    if (this.ownerDocument !== document && supportsAdoptingStyleSheets) {
      return this.shadowRoot ?? this.attachShadow(this.#class.shadowRootOptions);
    }
    this.#styledIn = document;
    return super.createRenderRoot();
  }

  get #class(): typeof LitElement {
    return this.constructor as typeof LitElement;
  }
}

/** The attributes that are not named like their property, by the name of the property in lower case. */
function aliasesOf({ elementProperties }: Pick<typeof LitElement, 'elementProperties'>) {
  const aliases = new Map<string, string>();
  for (const [name, { attribute }] of elementProperties) {
    const alias = String(name).toLowerCase();
    if (typeof attribute === 'string' && attribute !== alias) aliases.set(alias, attribute);
  }
  return aliases;
}

function textOf(style: CSSResultOrNative): string {
  if ('cssText' in style) return style.cssText;
  return Array.from(style.cssRules, rule => rule.cssText).join('\n');
}
