import { svg, type SVGTemplateResult, type TemplateResult } from 'lit';
import { legendOf, type LegendEntry } from '../shared/legend.ts';
import { isFromClosedTab, type RingModel } from './model.ts';
import { KEPT_TEXTS } from './render-peers.ts';
import type { Scene } from './scene.ts';
import { transportOf, type Transport } from './transports.ts';

const LINK_TEXTS: Readonly<Record<Transport, string>> = {
  WebRTC: 'WebRTC link',
  local: 'local link (inside this browser)',
  memory: 'link inside this page',
  simulated: 'simulated link',
  tunnel: 'tunnel (through the signaling server)',
  relayed: 'relayed link (through another peer)',
};

const ARROW = 'M24 6L16 2.5V9.5Z';

/** Renders the legend, with only those lines and dots that are in the drawing. */
export function renderLegend(model: RingModel, scene: Scene): TemplateResult {
  const { peers, replicas, snapshot } = model;
  const others = peers.filter(peer => !peer.isSelf);
  const hasSucc = scene.pointers.some(({ kind, isOdd }) => kind === 'succ' && !isOdd);
  const hasUnconfirmed = peers.some(peer => !peer.isMember && !peer.isPassive);
  const clearedMark = svg`<circle class="cleared-mark" cx="13" cy="6" r="5"></circle>`;
  return legendOf([
    ...(['replicas', 'standby'] as const).map((keeps): LegendEntry => [
      peers.some(peer => peer.keeps === keeps),
      KEPT_TEXTS[keeps],
      svg`<rect class="kept ${keeps}" x="8.5" y="1.5" width="9" height="9" rx="1.5"></rect>`,
    ]),
    [
      scene.range !== null,
      snapshot.placement === 'compact' ? 'your part of the ring' : 'your part of the keys',
      svg`<path class="range" d="M2 6H24"></path>`,
    ],
    [hasSucc, 'next peer', line('pointer succ', ARROW)],
    [
      scene.pointers.some(({ kind }) => kind === 'pred'),
      'previous peer',
      line('pointer pred', ARROW),
    ],
    [others.some(peer => peer.isFinger), 'shortcut', line('chord finger', ARROW)],
    ...Object.entries(LINK_TEXTS).map(([transport, text]): LegendEntry => [
      others.some(({ link }) => link?.state === 'open' && transportOf(link) === transport),
      text,
      line(['local', 'tunnel', 'relayed'].includes(transport) ? `chord ${transport}` : 'chord'),
    ]),
    [others.some(peer => peer.link?.state === 'opening'), 'link opening', line('chord opening')],
    [peers.some(isFromClosedTab), 'from a closed tab', dot('closed')],
    [peers.some(peer => peer.isBranch), 'on a branch', dot('branch')],
    [peers.some(peer => peer.isSuspected), 'suspected', dot('suspected')],
    [peers.some(peer => peer.isCleared), 'responding again', dot('cleared', clearedMark)],
    [peers.some(peer => peer.isPassive), 'lost, still contacted', dot('unconfirmed passive')],
    [snapshot.merging !== null, 'merging two rings', line('chord merging')],
    [hasUnconfirmed, 'not confirmed', dot('unconfirmed')],
    ...(['active', 'frozen', 'learning', 'unreachable'] as const).map((state): LegendEntry => [
      replicas.some(replica => replica.state === state),
      `replica of the key, ${state}`,
      svg`<g class="replica ${state} colour-0"><circle class="pin" cx="13" cy="6" r="5"></circle></g>`,
    ]),
  ]);
}

function dot(classes: string, mark?: SVGTemplateResult): SVGTemplateResult {
  return svg`<g class="peer ${classes}"><circle class="dot" cx="13" cy="6" r="5"></circle>${mark}</g>`;
}

function line(classes: string, head = ''): SVGTemplateResult {
  return svg`<g class=${classes}>
    <path class="line" d=${head === '' ? 'M2 6H24' : 'M2 6H17'}></path>
    <path class="head" d=${head}></path>
  </g>`;
}
