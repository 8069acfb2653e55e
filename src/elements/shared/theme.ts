import { css, unsafeCSS, type CSSResult } from 'lit';

/**
 * The colours that all elements share, defined on `root`. The text has the colour of the page's text. Each other colour
 * has a light and a dark variant, with a text contrast of 4.5 on its surface, and can be set by a custom property.
 */
export function themeOn(root: CSSResult): CSSResult {
  return css`
    ${root} {
      --_surface: var(--tabring-surface, light-dark(#ffffff, #121212));
      --_ink: var(--tabring-ink, currentColor);
      --_muted: var(--tabring-muted, currentColor);
      --_line: var(--tabring-line, light-dark(#d9dbe0, #3d4859));
      --_tint: var(--tabring-tint, light-dark(#f2f3f5, #1b2330));
      --_self: var(--tabring-self, light-dark(#b93f0b, #ff9058));
      --_finger: var(--tabring-finger, light-dark(#4f46e5, #a9a7ff));
      --_branch: var(--tabring-branch, light-dark(#a21caf, #f0abfc));
      --_suspect: var(--tabring-suspect, light-dark(#be123c, #fb7185));
      --_merge: var(--tabring-merge, light-dark(#8a5200, #fbbf24));
      --_on-colour: light-dark(#ffffff, #0e131b);
      --_mono: var(
        --tabring-mono,
        ui-monospace,
        'Cascadia Mono',
        'SF Mono',
        Menlo,
        Consolas,
        monospace
      );
      box-sizing: border-box;
      color: var(--_ink);
    }

    /* A filled button has its own colour of text, so it derives these from that one. */
    ${root}, button.primary {
      --_peer: var(--tabring-peer, light-dark(#0b766f, #2dd4bf));
      --_focus: var(--tabring-focus, light-dark(#1d4ed8, #8ab4ff));
    }

    :host([hidden]) {
      display: none !important;
    }

    *,
    *::before,
    *::after {
      box-sizing: inherit;
    }

    .visually-hidden {
      position: absolute;
      inline-size: 1px;
      block-size: 1px;
      overflow: hidden;
      clip-path: inset(50%);
      white-space: nowrap;
    }

    /* With forced colours, shapes and dashes carry the meaning. */
    @media (forced-colors: active) {
      ${root}, button.primary {
        --_surface: Canvas;
        --_ink: CanvasText;
        --_muted: CanvasText;
        --_line: ButtonBorder;
        --_peer: CanvasText;
        --_self: Highlight;
        --_finger: LinkText;
        --_branch: VisitedText;
        --_suspect: CanvasText;
        --_merge: LinkText;
        --_focus: Highlight;
        --_on-colour: Canvas;
      }
    }

    :focus-visible {
      outline: 2px solid var(--_focus);
      outline-offset: 2px;
    }
  `;
}

/** The colours that all elements share. */
export const theme = themeOn(unsafeCSS(':host'));

/** Styles of buttons and fields, the same in all elements. */
export const controls = css`
  button,
  input,
  textarea {
    font: inherit;
    color: inherit;
  }

  button {
    min-block-size: 2.25rem;
    padding: 0.3rem 0.85rem;
    border: 1px solid var(--_line);
    border-radius: 0.5rem;
    background: var(--tabring-surface, transparent);
    cursor: pointer;
    font-weight: 550;
  }

  button:hover:not(:disabled) {
    border-color: currentColor;
  }

  button:active:not(:disabled) {
    translate: 0 1px;
  }

  button:disabled {
    color: var(--_muted);
    cursor: not-allowed;
  }

  button.primary {
    --_text-side: -1;
    border-color: transparent;
    background: var(--_peer);
    color: var(--_on-colour);
  }

  input,
  textarea {
    inline-size: 100%;
    min-block-size: 2.25rem;
    padding: 0.4rem 0.65rem;
    border: 1px solid var(--_edge, light-dark(#868f9c, #6b788c));
    border-radius: 0.5rem;
    background: var(--tabring-surface, transparent);
  }

  @media (forced-colors: active) {
    button.primary {
      background: ButtonText;
      color: ButtonFace;
      forced-color-adjust: none;
    }
  }

  ::placeholder {
    color: var(--_muted);
    opacity: 0.85;
  }

  @media (prefers-reduced-motion: reduce) {
    button:active:not(:disabled) {
      translate: none;
    }
  }
`;
