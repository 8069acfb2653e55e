import { expect } from 'chai';
import { RingDrive } from '../../../src/apps/drive/elements/index.ts';
import { drive, type Drive } from '../../../src/apps/drive/index.ts';
import { placeOf, ROOT } from '../../../src/apps/drive/rows.ts';
import { Tree } from '../../../src/apps/drive/tree.ts';
import { Tabring } from '../../../src/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { untilEqual } from '../../services/collections/tasks.ts';

const COUNT = 1_010;
const nameOf = (n: number): string => `folder ${String(n).padStart(4, '0')}`;

describe('<ring-drive> with a folder of several pages', () => {
  let ring: Tabring;
  let team: Drive;
  let element: RingDrive;
  const all = (selector: string) => [...element.renderRoot.querySelectorAll<HTMLElement>(selector)];
  const names = () => all('tbody bdi').map(name => name.textContent);
  const button = (name: string) =>
    all(':not(tbody *) > button').find(each => each.textContent.includes(name));
  function search(text: string): void {
    const input = all('[type=search]')[0] as HTMLInputElement;
    input.value = text;
    input.dispatchEvent(new Event('input'));
  }

  before(async () => {
    ring = await Tabring.join({ network: `drive-${crypto.randomUUID()}`, store: 'memory' });
    team = drive(await openFiles(ring), 'team');
    await new Tree(team.files, 'team').rows.insertAll(
      Array.from({ length: COUNT }, (_, n) => {
        const name = nameOf(n);
        return { id: `id${n}`, parent: ROOT, name, place: placeOf(ROOT, name), versions: [] };
      }),
    );
  });

  beforeEach(async () => {
    element = document.body.appendChild(Object.assign(new RingDrive(), { drive: team }));
    await untilEqual(() => names().length, 1_000);
  });

  afterEach(() => element.remove());
  after(() => ring.leave({ timeoutMs: 2_000 }));

  it('searches all pages, and follows their changes', async () => {
    search('1009');
    await untilEqual(() => names().join(), nameOf(1_009));
    await team.mkdir('z 1009');
    await untilEqual(() => names().join(), `${nameOf(1_009)},z 1009`);
    await team.remove('z 1009');
    await untilEqual(() => names().join(), nameOf(1_009));
  });

  it('sorts all pages', async () => {
    button('Name')!.click();
    await untilEqual(() => names()[0], nameOf(COUNT - 1));
    expect(names()).to.have.length(1_000);
  });

  it('shows more, and each entry once when a new one moves the boundary of the pages', async () => {
    const expected = Array.from({ length: COUNT }, (_, n) => nameOf(n));
    button('Show more')!.click();
    await untilEqual(() => names().join(), expected.join());
    expect(button('Show more')).to.equal(undefined);
    await team.mkdir('a');
    await untilEqual(() => names().join(), ['a', ...expected].join());
    await team.remove('a');
    await untilEqual(() => names().join(), expected.join());
  });

  it('follows the trash, and deletes for good only what it has asked about', async () => {
    await team.emptyTrash();
    await team.mkdir('mine');
    await team.remove('mine');
    button('Trash')!.click();
    await untilEqual(() => names().join(), 'mine');
    button('Empty trash')!.click();

    await team.mkdir('theirs');
    await team.remove('theirs');
    await untilEqual(() => names().join(), 'theirs,mine');
    button('Delete 1 item for good')!.click();
    await untilEqual(() => all('[role=status]')[0]!.textContent, 'Deleted 1 item for good.');
    await untilEqual(() => names().join(), 'theirs');
  });

  it('shows whole paths and times in a narrow trash, and cancels its question at Escape', async () => {
    const path = `Projects/2026/Customers/${'Northwind'.repeat(6)}/contract-final.pdf`;
    await team.write(path, 'text');
    await team.remove(path);
    element.style.inlineSize = '320px';
    button('Trash')!.click();
    await untilEqual(() => names()[0], path);

    const [name, time] = [all('tbody bdi')[0]!, all('tbody .time')[0]!];
    expect(name.scrollWidth).to.be.at.most(name.clientWidth);
    expect(time.checkVisibility()).to.equal(true);

    button('Empty trash')!.click();
    await element.updateComplete;
    button('for good')!.focus();
    button('for good')!.dispatchEvent(
      new KeyboardEvent('keydown', { key: 'Escape', bubbles: true }),
    );
    await element.updateComplete;
    expect(button('for good')).to.equal(undefined);
    expect(element.shadowRoot!.activeElement).to.equal(button('Empty trash'));
  });
});
