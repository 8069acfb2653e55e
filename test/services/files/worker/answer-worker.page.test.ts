import { expect } from 'chai';
import { answerWorker, textAnswer } from '../../../../src/services/files/worker/index.ts';

describe('a page that answers a topic twice, as with two web caches', () => {
  it('accepts a request once, so that the next message is the head', async () => {
    const stops = [200, 404].map(status => answerWorker('t', async () => textAnswer(status, '')));
    const { port1, port2 } = new MessageChannel();
    const data = { type: 'tabring.request', topic: 't', request: { url: location.href } };
    navigator.serviceWorker.dispatchEvent(new MessageEvent('message', { data, ports: [port2] }));
    const next = () => new Promise(resolve => (port1.onmessage = event => resolve(event.data)));
    expect(await next()).to.eql({ type: 'accept' });
    port1.postMessage({ type: 'start', skip: 0 });
    expect(await next()).to.include({ type: 'head', status: 200 });
    for (const stop of stops) stop();
  });
});
