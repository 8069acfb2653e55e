import { html, render } from 'lit';
import { englishTexts, setTexts, type Texts } from '../../../../src/elements/index.ts';
import { Tabring, TabringError } from '../../../../src/index.ts';
import { invitationLink } from '../../../../src/services/access/elements/index.ts';
import { serve } from '../../../../src/services/access/gateway/index.ts';
import { RingOutbox } from '../../../../src/services/collections/elements/index.ts';
import { actions, collection } from '../../../../src/services/collections/index.ts';
import { testNetwork } from '../../../../src/testing/page/index.ts';
import { FakeRing } from '../../../elements/fake-ring.ts';
import { randomRing } from '../../../elements/fixtures.ts';

/*
 * Another site's page with every element for end users, in crowded states. Its texts and its data have no Latin letter,
 * so each one that is shown comes from the library.
 */

const ALPHABETS = { ru: 'абвгдежзиклмнопрстуфхцчшщы', ar: 'ابتثجحخدذرزسشصضطظعغفقكلمنه' };

/** Doubles the length of each word, and leaves out the placeholders whose values are English. */
function translate(alphabet: string): Texts {
  const texts = Object.entries(englishTexts).map(([key, text]) => {
    const english = typeof text === 'string' ? text : text.other;
    const isDropped = (part: string): boolean =>
      ['{message}', '{id}'].includes(part) ||
      (part === '{name}' && /unnamed|action|write/.test(key));
    const letter = (part: string): string => alphabet[Number.parseInt(part, 36) - 10]!.repeat(2);
    const translated = english.replaceAll(/\{\w+\}|[a-z]/gi, part =>
      part.length === 1 ? letter(part) : isDropped(part) ? alphabet : part,
    );
    return [key, translated];
  });
  return Object.fromEntries(texts) as Texts;
}

function troubledRing(): Tabring {
  const state = randomRing(3);
  const ring = new FakeRing({ ...state, platform: { storage: 'memory', hasWebLocks: false } });
  const peers = Array.from({ length: 7 }, (_, i) => ({
    id: ring.id,
    label: i === 0 ? 'Ноутбук Анны' : null,
    sinceMs: 0,
    ...(i === 1 && { presentMs: 0 }),
  }));
  const copy = { ageMs: 1e9, lackingShare: 0.25 };
  ring.missing = { reason: 'majority', peers, canContinue: true, copy };
  const row = { kind: 'row', key: 'чай', collection: 'покупки', fields: ['цена'] } as const;
  ring.setConflicts([
    { ...row, id: '1', kept: { цена: '', вес: 1, код: Uint8Array.of(1) }, other: { вес: 1 } },
    { id: '2', kind: 'key', key: 'ключ', fields: [], kept: 'я'.repeat(300), other: undefined },
  ]);
  return ring.asTabring;
}

function continuedRing(): FakeRing {
  const lineage = { id: '2/continuer', isContinuation: true };
  return Object.assign(new FakeRing(), { lineage });
}

/** An outbox that is offline, with one rejected and one pending action. */
async function troubledOutbox(): Promise<RingOutbox> {
  const net = await testNetwork();
  const [ann, bob] = [await net.person(), await net.person()];
  await ann.join({ network: 'notes' });
  const ring = await bob.join({ network: 'notes' });
  const notes = collection<{ имя: string }>(ring, 'notes', { key: 'имя', offline: true });
  const { add } = actions(ring, 'app', { add: tx => notes.in(tx).insert({ имя: 'а' }) });
  await net.settled();
  await Promise.allSettled([add().committed, add().committed]);
  await bob.offline();
  await notes.insert({ имя: 'б' });
  await net.settled();
  return Object.assign(new RingOutbox(), { ring });
}

async function clients() {
  const ring = await Tabring.join({ network: 'site', store: 'memory' });
  // The ring has no signaling server, which the gateway reports.
  const gateway = await serve(ring, { rules: [], onError: () => {} });
  await gateway.create();
  const [admin, writer, visitor] = [
    await gateway.connect({ device: 'admin' }),
    await gateway.connect({ device: 'writer' }),
    await gateway.connect({ device: 'visitor' }),
  ];
  await admin.accept(await gateway.invite({ level: 'admin', label: 'Анна' }));
  await writer.accept(await gateway.invite({ level: 'writer' }));
  location.replace(invitationLink(location.href, 'incomplete'));
  return { admin, visitor };
}

async function show(): Promise<void> {
  for (const [lang, alphabet] of Object.entries(ALPHABETS)) setTexts(lang, translate(alphabet));
  Object.assign(document.documentElement, { lang: 'ru' });
  document.title = 'Сайт';
  const [outbox, { admin, visitor }, continued] = [
    await troubledOutbox(),
    await clients(),
    continuedRing(),
  ];
  const tools = new FakeRing().asTabring;
  const page = html`<main>
    <h1>Сайт</h1>
    <div id="for-users">
      <tab-ring><p>Текст сайта</p></tab-ring>
      <ring-status .ring=${troubledRing()}></ring-status>
      <ring-status id="continued" .ring=${continued.asTabring}></ring-status>
      ${outbox}
      <ring-invitation .client=${visitor}></ring-invitation>
      <ring-people .client=${admin}></ring-people>
    </div>
    <div lang="en" dir="ltr">
      <ring-view key="a" .ring=${tools}></ring-view>
      <ring-store .ring=${tools}></ring-store>
      <ring-log .ring=${tools}></ring-log>
    </div>
  </main>`;
  render(page, document.body);
  continued.problem(new TabringError('signaling-unreachable', 'no answer'));
}

declare global {
  interface Window {
    hostSite: Promise<void>;
  }
}

window.hostSite = show();
