import { css, html } from 'lit';

/* One use of each kind that `find-uses.ts` must find, and look-alikes that it must not. This code never runs. */

export async function tooNew(
  video: HTMLVideoElement | null,
  stream: ReadableStream,
): Promise<unknown[]> {
  const { showPopover } = document.body;
  const own = { databases: 1, moveBefore: 2 };
  const VideoDecoder = 3;
  for await (const chunk of stream) console.log(chunk);
  return [
    URL.canParse(''),
    Object.groupBy([], String),
    new Intl.Segmenter(),
    new Set().union(new Set()),
    [].values().toArray(),
    new Response().bytes(),
    new VideoEncoder({ output: () => {}, error: () => {} }),
    video?.requestVideoFrameCallback(() => {}),
    showPopover,
    crypto.subtle.generateKey('X25519', false, []),
    css`
      @starting-style {
        a:state(open) {
          color: light-dark(red, blue);
          field-sizing: content;
        }
      }
    `,
    html`<p popover></p>`,
    [own.databases, own.moveBefore, VideoDecoder],
  ];
}
