// Keeps the token of `ctl ui`, which every request under /api/ must carry in a header. A cookie
// would also go to every other port of this host, whereas storage belongs to this origin alone.
// EventSource cannot send a header, so streams are read with fetch().

const KEY = 'skep.token';

/** The token of this tab, for browsers that deny storage. */
let given = '';

const address = new URL(location.href);
if (address.searchParams.has('token')) {
  given = address.searchParams.get('token') ?? '';
  address.searchParams.delete('token');
  history.replaceState(null, '', address);
  try {
    localStorage.setItem(KEY, given);
  } catch {
    // The token then lasts until the page is reloaded.
  }
}

/**
 * Returns the headers that authorize a request. The stored token comes first, so that an open tab
 * recovers when another tab has opened the address of a restarted server.
 * @returns {Record<string, string>}
 */
export function authHeaders() {
  let token = given;
  try {
    token = localStorage.getItem(KEY) ?? given;
  } catch {
    // Storage is denied.
  }
  return { Authorization: `Bearer ${encodeURIComponent(token)}` };
}
