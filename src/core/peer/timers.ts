import type { PeerModules } from './modules.ts';

/** Passes a timer to the module that its name begins with. */
export function onTimer(modules: PeerModules, name: string): void {
  const { out } = modules;
  const module = name.slice(0, name.indexOf('.'));
  switch (module) {
    case 'link':
      return modules.links.onTimer(out);
    case 'relay':
      return modules.relays.onTimer(name);
    case 'detector':
      if (name === 'detector.doubt') return modules.detector.onDoubt(out);
      modules.detector.setNear(
        new Set([...modules.ring.nearPeers(), ...(modules.keeper?.nearPeers ?? [])]),
        out,
      );
      modules.lostLinks.hangUpOnSilent();
      return modules.detector.onTick(out);
    case 'ring':
      return modules.ring.onTimer(name, out);
    case 'roster':
      return modules.roster.onTimer(name, out);
    case 'router':
      return modules.router.onTimer(out);
    case 'fingers':
      return modules.fingers.onTimer(name, out);
    case 'linkKeeper':
      return modules.linkKeeper.onTimer(out);
    case 'directory':
      return modules.directory.publish(out);
    case 'survey':
      return modules.survey.onTimer(out);
    case 'version':
      return modules.versions.look(modules.links.openLinks.values(), out);
    case 'calls':
      return modules.calls.onTimer();
    case 'replica':
    case 'register':
    case 'observe':
      return modules.keeper?.onTimer(name, out);
    case 'transaction':
      return modules.transactions?.onTimer();
    case 'lineage':
      return modules.lineages.onTimer(name, out);
    case 'mail':
    case 'broadcast':
    case 'groups':
      return modules.messaging.onTimer(name, out);
    default:
      return out.count('peer.strangeTimer');
  }
}
