/*
 * The test picture: two bands of texture that move in opposite directions, the frame's number as
 * text, and the same number as a row of black and white cells. A frame depends only on its number.
 */

export const WIDTH = 640;
export const HEIGHT = 360;
export const FRAME_MS = 1_000 / 30;

/** The cells hold the number, lowest bit first, and then its lowest 8 bits inverted. */
const NUMBER_BITS = 24;
const CELL_COUNT = 32;
const CELL_SIZE = WIDTH / CELL_COUNT;

/** Frame numbers start again at 0 after this many frames, about six days. */
export const NUMBER_COUNT = 2 ** NUMBER_BITS;

/** The row of pixels that `readFrameNumber` needs, as a share of the picture's height. */
export const CELL_ROW = (HEIGHT - CELL_SIZE / 2) / HEIGHT;

/** The tone is high, and a lamp is lit, during the first fifth of each second. */
export function isBeep(number: number): boolean {
  return number % 30 < 6;
}

export class TestPattern {
  readonly canvas = new OffscreenCanvas(WIDTH, HEIGHT);
  readonly #context = contextOf(this.canvas);
  readonly #texture = drawTexture();

  draw(number: number): void {
    const context = this.#context;
    const band = HEIGHT / 2;
    const shifts = [(number * 3) % WIDTH, WIDTH - ((number * 2) % WIDTH)];
    shifts.forEach((shift, row) => {
      context.drawImage(this.#texture, shift, row * band, WIDTH, band, 0, row * band, WIDTH, band);
    });
    context.fillStyle = '#0e131b';
    context.fillRect(180, band - 32, 280, 64);
    context.fillStyle = isBeep(number) ? '#ff9058' : '#2b3544';
    context.fillRect(198, band - 14, 28, 28);
    context.fillStyle = '#fff';
    context.font = 'bold 40px monospace';
    context.fillText(String(number).padStart(8, '0'), 246, band + 14, 196);
    const bits = number | (~number << NUMBER_BITS);
    for (let cell = 0; cell < CELL_COUNT; cell++) {
      context.fillStyle = (bits >>> cell) & 1 ? '#fff' : '#000';
      context.fillRect(cell * CELL_SIZE, HEIGHT - CELL_SIZE, CELL_SIZE, CELL_SIZE);
    }
  }
}

/**
 * Reads a frame's number; null if the cells are damaged. `brightnessAt` returns 0 to 255 for a
 * point of `CELL_ROW`, given as a share of the picture's width.
 */
export function readFrameNumber(brightnessAt: (share: number) => number): number | null {
  let bits = 0;
  for (let cell = 0; cell < CELL_COUNT; cell++) {
    if (brightnessAt((cell + 0.5) / CELL_COUNT) > 127) bits |= 1 << cell;
  }
  const number = bits & (NUMBER_COUNT - 1);
  return bits === (number | (~number << NUMBER_BITS)) ? number : null;
}

function contextOf(canvas: OffscreenCanvas): OffscreenCanvasRenderingContext2D {
  const context = canvas.getContext('2d', { alpha: false });
  if (!context) throw new Error('the browser has no 2D canvas');
  return context;
}

/** Two copies of one tile of discs, side by side. Irrational steps scatter the discs evenly. */
function drawTexture(): OffscreenCanvas {
  const canvas = new OffscreenCanvas(2 * WIDTH, HEIGHT);
  const context = contextOf(canvas);
  context.fillStyle = '#123c44';
  context.fillRect(0, 0, canvas.width, HEIGHT);
  for (let disc = 0; disc < 700; disc++) {
    const share = (root: number): number => (disc * Math.sqrt(root)) % 1;
    context.fillStyle = `hsl(${160 + 110 * share(5)} 60% ${15 + 60 * share(7)}%)`;
    for (let copy = -1; copy <= 2; copy++) {
      context.beginPath();
      context.arc(WIDTH * (share(2) + copy), HEIGHT * share(3), 24 - disc / 35, 0, 2 * Math.PI);
      context.fill();
    }
  }
  return canvas;
}
