import { expect } from 'chai';
import { RingLog, RingStatusElement, setTexts, type Texts } from '../../src/elements/index.ts';
import { Translator } from '../../src/elements/texts/translator.ts';
import { FakeRing } from './fake-ring.ts';
import { all, frames, one, Playground, textOf, update } from './helpers.ts';

describe('the texts of the elements', () => {
  const page = new Playground();
  afterEach(() => {
    for (const lang of ['de', 'de-CH', 'ru', 'en', 'zh', 'zh-Hant']) setTexts(lang, {});
  });

  function show(lang: string, conflictCount = 0): Promise<RingStatusElement> {
    const ring = new FakeRing();
    const row = { a: 1, b: 2, c: 3 };
    const conflict = {
      kind: 'row',
      key: '{place}',
      collection: 'c',
      fields: [],
      kept: row,
    } as const;
    ring.setConflicts(
      Array.from({ length: conflictCount }, (_, i) => ({ ...conflict, id: `${i}`, other: row })),
    );
    return page.show(new RingStatusElement(), { lang, ring: ring.asTabring });
  }

  const statusOf = (element: RingStatusElement): string => textOf(one(element, '.status'));
  const titleOf = (element: RingStatusElement): string =>
    textOf(one(element, '.conflicts > p strong'));

  it('come from the region, then from the language, then from English', async () => {
    setTexts('de', { 'status.joined': 'Verbunden', 'conflicts.title': '{count} Konflikte' });
    setTexts('de-ch', { 'status.joined': 'Verbunde' });
    const element = await show('de_CH', 2);
    expect([statusOf(element), titleOf(element)]).to.deep.equal(['Verbunde', '2 Konflikte']);
    expect(textOf(one(element, 'summary'))).to.equal('Compare the versions');
    setTexts('en', { 'status.joined': 'Ready' });
    for (const lang of ['', 'fr', 'not a tag']) {
      expect(statusOf(await show(lang))).to.equal('Ready');
    }
  });

  it('come from the script that a region implies, and keep the direction of English', async () => {
    setTexts('zh', { 'status.joined': '已连接' });
    setTexts('zh-Hant', { 'status.joined': '已連線' });
    expect([statusOf(await show('zh-TW')), statusOf(await show('zh-CN'))]).to.deep.equal([
      '已連線',
      '已连接',
    ]);
    page.box.dir = 'rtl';
    expect(statusOf(await show('ar'))).to.equal('\u2066Connected\u2069');
  });

  it('isolate their values wherever two directions meet', async () => {
    const element = await show('de');
    const words = new Translator(element, { 'problem.details': 'Failed: {message} ({code})' });
    const textIn = async (direction: string, message: string): Promise<string> => {
      page.box.style.direction = direction;
      element.requestUpdate();
      await update(element);
      return words.text('problem.details', { message, code: '' });
    };

    expect(await textIn('ltr', '3 rows')).to.equal('Failed: 3 rows ()');
    expect(await textIn('ltr', 'שלום')).to.equal('Failed: \u2068שלום\u2069 ()');
    expect(await textIn('rtl', '3 rows')).to.equal('\u2066Failed: \u20683 rows\u2069 ()\u2069');
    expect(words.time(0)).to.match(/^\u2068[\d., :]+\u2069$/);
    expect(words.list(['1 a', '2 b'], 'long')).to.equal('\u20681 a\u2069 und \u20682 b\u2069');
  });

  it('run from left to right in an element that has only English ones', async () => {
    page.box.dir = 'rtl';
    const elements = [await page.show(new RingLog(), {}), await show('ar')];
    expect(elements.map(each => getComputedStyle(each).direction)).to.deep.equal(['ltr', 'rtl']);
  });

  it('follow the nearest lang through shadow roots, and a table that arrives late', async () => {
    const element = await show('');
    element.removeAttribute('lang');
    page.box.lang = 'de';
    page.add(document.createElement('div')).attachShadow({ mode: 'open' }).append(element);
    await frames();
    setTexts('ru', { 'status.joined': 'Подключено' });
    setTexts('de', { 'status.joined': 'Verbunden' });
    expect(statusOf(await update(element))).to.equal('Verbunden');
    page.box.lang = 'ru';
    await frames();
    expect(statusOf(element)).to.equal('Подключено');
  });

  it('have the plurals of their own language, and the numbers and lists of the page', async () => {
    const element = await show('ru', 21);
    expect(titleOf(element)).to.equal('21 items were changed in two places.');
    const forms = {
      one: '{count} конфликт',
      few: '{count} конфликта',
      other: '{count} конфликтов',
    };
    setTexts('ru', { 'conflicts.title': forms });
    const titles = [await update(element), await show('ru', 3), await show('ru', 5)].map(titleOf);
    expect(titles).to.deep.equal(['21 конфликт', '3 конфликта', '5 конфликтов']);
    const german = await show('de', 1_000);
    expect(titleOf(german)).to.include('1.000');
    expect(textOf(all(german, '[part=conflict-value]')[0]!)).to.equal('a: 1, b: 2 und c: 3');
  });

  it('stay text, and so do their values', async () => {
    setTexts('de', { 'conflicts.name': '<img src=x>{place}/{key} {constructor}' });
    const element = await show('de', 1);
    expect(textOf(one(element, '#name-0'))).to.equal('<img src=x>c/{place} {constructor}');
    expect(all(element, 'img')).to.have.length(0);
  });

  it('are refused with a wrong language or form', () => {
    expect(() => setTexts('not a tag', {})).to.throw('language tag');
    for (const text of [5, null, { one: 'eins' }, () => 'text']) {
      const texts = { 'status.joined': text } as unknown as Texts;
      expect(() => setTexts('de', texts)).to.throw('"status.joined" must be a string');
    }
  });
});
