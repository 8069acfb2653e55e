/** The English texts of `<ring-links>`. */
export const linksTexts = {
  'links.groups': 'Your groups',
  'links.empty': 'No groups on this device yet.',
  'links.untitled': 'Group without a name',
  'links.readOnly': 'Read only',
  'links.ended': 'Ask for a new link',
  'links.left': 'Left on another device',
  'links.unsent': '{count} unsent',
  'links.rejected': '{count} not saved',
  'links.paste': 'Got a link? Paste it here',
  'links.open': 'Open',
  'links.noLink': 'This is not the link of a group. Copy the whole link.',
  'links.devices': 'Your other devices',
  'links.alone': 'This list is only on this device.',
  'links.paired': 'This list is shared with the devices that you pair.',
  'links.hasPasskey': 'Your passkey brings it back on any device.',
  'links.lostPairing':
    'This device is no longer paired. Pair it again to share your groups with your other devices.',
  'links.showCode': 'Pair another device',
  'links.hideCode': 'Hide the code',
  'links.qrCode': 'QR code of the pairing link',
  'links.scan':
    'Scan this with your other device, or open the link there. Show it to nobody else: it gives all your groups, now and later.',
  'links.pairingLink': 'Pairing link',
  'links.createPasskey': 'Create a passkey',
  'links.usePasskey': 'Use my passkey',
  'links.unpair': 'Unpair all devices',
  'links.askPair':
    'Pair this device? Do it only if you have made this link yourself, on one of your devices. Its maker gets every group that you open here.',
  /** Follows `links.askPair` on a device that has groups. */
  'links.askPairGroups': {
    one: 'That includes the group that you have now.',
    other: 'That includes the {count} groups that you have now.',
  },
  /** Shown before a paired device takes another link or a passkey. */
  'links.askEndCode':
    'This ends your earlier pairing link. Devices that were paired by it must pair again.',
  'links.askEndPasskey': 'Your passkey will stop working too.',
  'links.pair': 'Pair this device',
  'links.askPasskey':
    'A new passkey ends your earlier pairing link and passkey. Your other devices must then pair again.',
  'links.askUnpair':
    'Your pairing link and your passkey will stop working. Each device keeps the groups that it has.',
  'links.continue': 'Continue',
  'links.cancel': 'Cancel',
  'links.working': 'Please wait…',
  'links.didPair': 'This device is paired.',
  'links.didCreatePasskey': 'The passkey is ready.',
  'links.didUnpair': 'All devices are unpaired.',
  'links.damaged': 'This pairing link is incomplete. Copy the whole link.',
  'links.notFound': 'This pairing link or passkey no longer works.',
  'links.noPasskey': 'No passkey was chosen.',
  'links.unsupported': 'Passkeys cannot keep your groups here. Pair another device instead.',
  'links.unreachable': 'The server cannot be reached. Try again later.',
  'links.notStored': 'This browser cannot store your groups. Keep their links elsewhere.',
  'links.notShared': 'Your other devices may lack the latest changes of this list.',
  'links.failed': 'That has failed: {message}',
};
