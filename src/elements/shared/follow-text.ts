const LIGHT_DARK = /light-dark\(#([\da-f]{6}), #([\da-f]{6})\)/g;

/**
 * 1 if the text is light, else 0. An element whose own text contrasts with the page's, such as a filled button, sets
 * `--_text-side: -1`.
 */
const IS_DARK = 'clamp(0, (r * 0.3 + g * 0.59 + b * 0.11 - 135) * 1000 * var(--_text-side, 1), 1)';

/** Older browsers cannot derive a colour from `currentColor`. Node and jsdom have no `CSS.supports`. */
const isSupported =
  globalThis.CSS?.supports?.('color', 'rgb(from currentColor calc(r + 1) g b)') ?? false;

/**
 * Makes each `light-dark(#rrggbb, #rrggbb)` in this CSS choose by the colour of the text. Many dark sites declare no
 * `color-scheme`, and some light ones declare both. The choice is made in CSS, so it follows a change of the site's theme.
 */
export function followText(css: string): string {
  if (!isSupported) return css;
  return css.replaceAll(LIGHT_DARK, (_, light: string, dark: string) => {
    const channels = [0, 2, 4].map(at => {
      const channelOf = (hex: string): number => Number.parseInt(hex.slice(at, at + 2), 16);
      return `calc(${channelOf(light)} + ${channelOf(dark) - channelOf(light)} * ${IS_DARK})`;
    });
    return `rgb(from currentColor ${channels.join(' ')} / 1)`;
  });
}
