export { RingInvitation } from './ring-invitation/ring-invitation.ts';
export { RingPeople, type DescribePerson } from './ring-people/ring-people.ts';
export { invitationIn, invitationLink } from './links.ts';
export type { ReactClientElements } from './react.ts';
