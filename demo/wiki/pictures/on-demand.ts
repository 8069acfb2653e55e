import { html, type TemplateResult } from 'lit';
import type { Tabring } from 'tabring';

/** Set by the first picture. From then on every tab serves and keeps pictures, whichever page it shows. */
const HAS_PICTURES = 'wiki/has-pictures';

/** The code for pictures, with `tabring/files`. A wiki without pictures never loads it. */
const load = () => import('./pictures.ts');

function warn(error: unknown): void {
  console.warn('Pictures are not available.', error);
}

export function followPictures(ring: Tabring): void {
  ring.observe(HAS_PICTURES, () => {
    load()
      .then(({ filesOf }) => filesOf(ring))
      .catch(warn);
  });
}

/** Stores a picture, and returns the id of its file. */
export async function addPicture(ring: Tabring, file: File): Promise<string> {
  const id = await (await load()).storePicture(ring, file);
  await ring.put(HAS_PICTURES, true);
  return id;
}

/** The description is shown until the element is defined. */
export function renderPicture(file: string, description: string): TemplateResult {
  load().catch(warn);
  return html`<wiki-picture file=${file} description=${description}>${description}</wiki-picture>`;
}
