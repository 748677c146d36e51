// The node's routes. Addresses are relative, so the page works behind a proxy under any path.

/// An answer other than success. `status` is HTTP's.
export class Refusal extends Error {
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

const kTokenKey = `token ${location.pathname}`;

async function request(path, timeoutMs, options) {
  const headers = {'Content-Type': 'application/json'};
  if (isLoggedIn()) headers.Authorization = `Bearer ${sessionStorage.getItem(kTokenKey)}`;
  const response = await fetch(`api/${path}`, {
    headers,
    signal: AbortSignal.timeout(timeoutMs),
    ...options,
  });
  if (response.ok) return response.json();
  const body = await response.json().catch(() => ({}));
  throw new Refusal(response.status, body.error || `The node answered ${response.status}.`);
}

export const get = (path) => request(path, 8000);
export const post = (path, body) =>
  request(path, 60000, {method: 'POST', body: JSON.stringify(body)});
export const isLoggedIn = () => sessionStorage.getItem(kTokenKey) != null;
export const forgetLogin = () => sessionStorage.removeItem(kTokenKey);

export async function logIn(fields) {
  sessionStorage.setItem(kTokenKey, (await post('login', fields)).token);
}
