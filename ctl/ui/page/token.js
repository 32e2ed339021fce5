// Keeps the token of `ctl ui`, which every request under /api/ must carry in a header. A cookie
// would also go to every other port of this host, whereas storage belongs to this origin alone.
// EventSource cannot send a header, so streams are read with fetch().

const KEY = 'skep.token';

const address = new URL(location.href);
/** The token in this tab's address, until it is stored or refused. */
let given = address.searchParams.get('token');
if (given !== null) {
  address.searchParams.delete('token');
  history.replaceState(null, '', address);
}

/** The stored token is read each time, so that a tab recovers when another has opened the address of a restarted server. */
export function currentToken() {
  try {
    return given ?? localStorage.getItem(KEY) ?? '';
  } catch {
    return ''; // Storage is denied.
  }
}

/** Stores a token only once the server has accepted it, so that an old bookmark locks no other tab out. @param {string} token */
export function keepToken(token) {
  if (token !== given) return;
  try {
    localStorage.setItem(KEY, token);
    given = null;
  } catch {
    // The token then lasts until the page is reloaded.
  }
}

/** Gives up a token that the server has refused, and tells whether there is another to try. @param {string} token */
export function dropToken(token) {
  if (token === given) given = null;
  return currentToken() !== '' && currentToken() !== token;
}
