import { encode } from 'uqr';

/** The margin that the QR standard requires, in modules. */
const BORDER = 4;

/** The dark modules of a QR code as an SVG path, in a square of `size`. */
export interface QrCode {
  readonly path: string;
  readonly size: number;
}

export function qrCodeOf(text: string): QrCode {
  const { data, size } = encode(text, { ecc: 'M', border: BORDER });
  const squares = data.flatMap((row, y) =>
    row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')),
  );
  return { path: squares.join(''), size };
}
