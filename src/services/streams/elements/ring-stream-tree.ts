import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../../../elements/texts/direction.ts';
import { customElement, peerColour, peerName, theme } from '../../../elements/index.ts';
import { followText } from '../../../elements/shared/follow-text.ts';
import type { Tabring } from '../../../index.ts';
import { readTree, type TreeNode } from '../index.ts';
import { errorStyles } from './player.styles.ts';
import { StreamElement } from './stream-element.ts';
import { treeStyles } from './tree.styles.ts';
import { countViewers, LEVEL_WORDS, renderError, withoutRing } from './words.ts';

/**
 * Draws the relay tree of a broadcast, and reads it again each second while it is visible.
 *
 * @summary The relay tree of a live stream.
 * @csspart summary - The number of viewers, or why there is no tree.
 * @csspart node - The source or a viewer.
 * @csspart error - An error with its advice.
 */
@customElement('ring-stream-tree')
export class RingStreamTree extends StreamElement {
  static override styles = [theme, english, errorStyles, treeStyles];

  /** The most nodes to draw. Further viewers are counted at their nearest drawn ancestor. */
  @property({ type: Number, attribute: 'nodes-max' }) nodesMax = 100;

  #tree: TreeNode | null | undefined;
  #missCount = 0;
  #error: unknown = null;
  #reading: AbortController | undefined;

  /** The tree as last read; null if there is no broadcast, undefined before the first reading. */
  get tree(): TreeNode | null | undefined {
    return this.#tree;
  }

  protected override follow(ring: Tabring | undefined): void {
    this.#reading?.abort();
    this.#reading = undefined;
    this.#tree = undefined;
    this.#error = null;
    if (ring) void this.#read(ring);
  }

  protected override tick(): void {
    if (this.ring && !this.#reading && this.checkVisibility()) void this.#read(this.ring);
  }

  protected override render(): TemplateResult {
    const drawing =
      this.#tree &&
      html`<div class="drawing" role="group" aria-label="Relay tree" tabindex="0">
        <ul>
          ${this.#renderNode(this.#tree, true)}
        </ul>
      </div>`;
    return html`<p part="summary">${this.#summary()}</p>
      ${drawing ?? nothing} ${renderError(this.#error)}`;
  }

  async #read(ring: Tabring): Promise<void> {
    this.#reading = new AbortController();
    const { signal } = this.#reading;
    const [tree, error] = await readTree(ring, this.name, { nodesMax: this.nodesMax, signal }).then(
      found => [found, null] as const,
      (thrown: unknown) => [undefined, thrown] as const,
    );
    if (signal.aborted) return;
    this.#reading = undefined;
    this.#missCount = tree ? 0 : this.#missCount + 1;
    if (this.#tree && this.#missCount === 1) return; // A busy source may answer too late once.
    this.#tree = tree;
    this.#error = error;
    this.requestUpdate();
  }

  #summary(): string {
    if (!this.ring) return withoutRing(this.source);
    if (this.#tree === null) return 'There is no broadcast.';
    if (!this.#tree) return this.#error === null ? 'Reading the tree…' : '';
    return `${countViewers(this.#tree.viewers)}, ${this.#tree.children.length} fed by the source`;
  }

  #renderNode(node: TreeNode, isSource: boolean): TemplateResult {
    const isSelf = node.peer === this.ring?.id;
    const drawn = node.children.reduce((sum, child) => sum + 1 + child.viewers, 0);
    const details = [
      isSource ? 'source' : node.isLocal ? 'same browser' : `${Math.round(node.delayMs)} ms`,
      isSelf && 'this tab',
      node.viewers > drawn && `${node.viewers - drawn} more`,
    ];
    const level = html`<small class="reduced">${LEVEL_WORDS[node.level]}</small>`;
    const children = node.children.map(child => this.#renderNode(child, false));
    return html`<li>
      <div class="node ${isSelf ? 'self' : ''}" part="node">
        <b .style=${`color: ${followText(peerColour(node.peer))}`}>${peerName(node.peer)}</b>
        <small>${details.filter(Boolean).join(' · ')}</small>
        ${node.level === 'full' ? nothing : level}
      </div>
      ${
        children.length > 0
          ? html`<ul>
              ${children}
            </ul>`
          : nothing
      }
    </li>`;
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-stream-tree': RingStreamTree;
  }
}
