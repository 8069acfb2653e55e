import type { FolderItem } from 'tabring/drive';

export const WIDTH = 480;
export const HEIGHT = 270;
export const SECONDS = 8;

const TEXTS: Readonly<Record<string, string>> = {
  'Read me.txt': `Things to try

- Add the sample film, and open it. It plays while it is fetched from other browsers.
- Drop a folder from your computer into the list.
- Open the folder Site, and select "Publish".
- Create a backup account, select "Back up", and open the account in another browser.
`,
  'Site/index.html': `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>A site without a server</title>
<link rel="stylesheet" href="style.css">
<script type="module" src="main.js"></script>
<main>
<h1>A site without a server</h1>
<p>This page, its style sheet and its script come from the browsers of the network.</p>
<p id="origin"></p>
</main>
`,
  'Site/style.css': `:root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }
body { margin: 1.5rem; overflow-wrap: anywhere; }
h1 { margin: 0; color: light-dark(#0b766f, #2dd4bf); font-size: 1.4rem; }
`,
  'Site/main.js': `document.querySelector('#origin').textContent = 'Its origin is ' + location.origin;
`,
};

/** A text, a site and a picture. */
export async function* sampleFiles(): AsyncGenerator<FolderItem> {
  for (const [path, text] of Object.entries(TEXTS)) yield { path, data: new Blob([text]) };
  const canvas = new OffscreenCanvas(WIDTH, HEIGHT);
  draw(canvas, 0);
  yield { path: 'Ring.png', data: await canvas.convertToBlob() };
}

/** Draws the picture of the film at this time. */
export function draw(canvas: OffscreenCanvas, seconds: number): void {
  const context = canvas.getContext('2d');
  if (!context) return;
  context.fillStyle = '#10161f';
  context.fillRect(0, 0, WIDTH, HEIGHT);
  for (let peer = 0; peer < 9; peer++) {
    const angle = 2 * Math.PI * (peer / 9 + seconds / SECONDS);
    context.fillStyle = `oklch(0.75 0.14 ${peer * 40})`;
    context.beginPath();
    context.arc(WIDTH / 2 + 95 * Math.sin(angle), HEIGHT / 2 - 95 * Math.cos(angle), 14, 0, 7);
    context.fill();
  }
  Object.assign(context, { fillStyle: '#e9edf4', font: '28px system-ui', textAlign: 'center' });
  context.fillText(`${seconds.toFixed(1)} s`, WIDTH / 2, HEIGHT / 2 + 10);
}
