// What keeps a process alive, as `process.getActiveResourcesInfo` and its undocumented relatives list it.

import type { Guest, Resource } from '../../guest/guest.ts';
import { replace } from '../../guest/replacement.ts';
import { firingTimer } from '../../time/timers.ts';

const isRequest = ({ type }: Resource): boolean => type.startsWith('FSReq');
const isTimer = ({ type }: Resource): boolean => type === 'Timeout' || type === 'Immediate';

export function replaceActiveResources(): void {
  replace(process, {
    getActiveResourcesInfo: ({ guest }) => resourcesOf(guest).map(({ type }) => type),
    _getActiveRequests: ({ guest }) => guest.resources.filter(isRequest),
    _getActiveHandles: ({ guest }) =>
      guest.resources.filter((each) => !isRequest(each) && !isTimer(each)).map(ownerOf),
  });
}

/** Returns the guest's resources in the same order as Node.js: requests, handles, timers. */
function resourcesOf(guest: Guest): readonly Resource[] {
  const rank = (each: Resource): number => Number(isTimer(each)) - Number(isRequest(each));
  return [...guest.resources, ...firingTimer()].sort((a, b) => rank(a) - rank(b));
}

/** Node.js stores the socket or the server in its handle, under a symbol that it does not export. */
function ownerOf(resource: Resource): object {
  const { owner = resource } = resource;
  const symbols = Object.getOwnPropertySymbols(owner);
  const key = symbols.find(({ description }) => description === 'owner_symbol');
  return key === undefined ? owner : Reflect.get(owner, key);
}
