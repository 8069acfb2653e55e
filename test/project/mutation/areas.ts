import { accessArea } from './access.ts';
import { alwaysOnArea } from './always-on.ts';
import { marksArea } from './marks.ts';
import { attachmentGuardsArea, attachmentPinsArea, attachmentTransferArea } from './attachments.ts';
import { backoffArea } from './backoff.ts';
import { broadcastsArea } from './broadcasts.ts';
import { bulkArea } from './bulk.ts';
import { checksArea } from './checks.ts';
import { constraintsArea } from './constraints.ts';
import {
  continuationArea,
  earlierSendersArea,
  keyByKeyArea,
  lostSlotsArea,
  restoresArea,
  twoWaysArea,
} from './continuation.ts';
import { copiesArea } from './copies.ts';
import { deliveryArea, dissolverArea } from './deliveries.ts';
import { detectorArea } from './detector.ts';
import { filesArea } from './files.ts';
import { formerTransactionsArea } from './former-transactions.ts';
import { groupsArea } from './groups.ts';
import { historyArea } from './history.ts';
import { keepingArea } from './keeping.ts';
import { lastWordsArea } from './last-words.ts';
import { linksArea } from './links.ts';
import { liveArea, resultsArea, wholeLiveArea } from './live.ts';
import { loadArea } from './load.ts';
import { managementArea } from './management.ts';
import { meetingsArea, movedPeersArea } from './meetings.ts';
import { mergeArea } from './merge.ts';
import { groupKeepersArea, pipesArea, wakingArea } from './messaging.ts';
import type { Area } from './mutant.ts';
import { myGroupsArea } from './my-groups.ts';
import { objectsArea } from './objects.ts';
import { observersArea } from './observers.ts';
import { dependenciesArea, offlineArea } from './offline.ts';
import { outageArea } from './outage.ts';
import { foundingArea } from './founding.ts';
import { phonesArea } from './phones.ts';
import { queuesArea } from './queues.ts';
import { readLinksArea } from './read-links.ts';
import { readsArea } from './reads.ts';
import { registersArea } from './registers.ts';
import { relaysArea } from './relays.ts';
import { mergeCheckerArea, reunionsArea } from './reunions.ts';
import { ringArea } from './ring.ts';
import { routingArea } from './routing.ts';
import { secondRoutesArea } from './second-routes.ts';
import { seniorsHalfArea } from './seniors-half.ts';
import { standbyArea } from './standby.ts';
import { storeArea } from './store.ts';
import { streamsArea } from './streams.ts';
import { commitOrdersArea, transactionsArea } from './transactions.ts';
import { tunnelsArea } from './tunnels.ts';
import { crowdsArea, turnsArea } from './turns.ts';
import { turnoverArea } from './turnover.ts';
import { vaultAgeArea } from './vault-age.ts';
import { vaultCopyArea } from './vault-copy.ts';
import {
  restArea,
  vaultArea,
  vaultFilesArea,
  vaultForksArea,
  vaultStoreArea,
  vaultTripsArea,
} from './vault.ts';
import { versionsArea } from './versions.ts';
import { viewsArea } from './views.ts';

/** All of them: a new part of the source brings its own file, and is added here. */
export const AREAS: readonly Area[] = [
  ringArea,
  linksArea,
  relaysArea,
  tunnelsArea,
  mergeArea,
  detectorArea,
  routingArea,
  broadcastsArea,
  groupKeepersArea,
  wakingArea,
  pipesArea,
  viewsArea,
  lastWordsArea,
  seniorsHalfArea,
  turnoverArea,
  continuationArea,
  keyByKeyArea,
  twoWaysArea,
  restoresArea,
  reunionsArea,
  secondRoutesArea,
  mergeCheckerArea,
  earlierSendersArea,
  lostSlotsArea,
  meetingsArea,
  movedPeersArea,
  dissolverArea,
  deliveryArea,
  standbyArea,
  registersArea,
  readsArea,
  turnsArea,
  crowdsArea,
  observersArea,
  alwaysOnArea,
  foundingArea,
  marksArea,
  phonesArea,
  backoffArea,
  outageArea,
  vaultArea,
  vaultTripsArea,
  restArea,
  vaultForksArea,
  vaultStoreArea,
  vaultAgeArea,
  vaultCopyArea,
  vaultFilesArea,
  storeArea,
  transactionsArea,
  commitOrdersArea,
  bulkArea,
  formerTransactionsArea,
  loadArea,
  objectsArea,
  queuesArea,
  constraintsArea,
  checksArea,
  offlineArea,
  dependenciesArea,
  historyArea,
  readLinksArea,
  myGroupsArea,
  accessArea,
  attachmentGuardsArea,
  attachmentTransferArea,
  attachmentPinsArea,
  groupsArea,
  copiesArea,
  liveArea,
  wholeLiveArea,
  resultsArea,
  versionsArea,
  managementArea,
  keepingArea,
  streamsArea,
  filesArea,
];
