/** Signs in to the dashboard as its page does. */

/** Returns the headers that authenticate the session. */
export async function openSession(link: string): Promise<{ cookie: string; 'x-csrf-token': string }> {
  const { origin, hash } = new URL(link);
  const response = await fetch(`${origin}/v1/sign-in`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ code: hash.replace('#sign-in=', '') }),
  });
  if (!response.ok) throw new Error(await response.text());
  const { csrfToken } = (await response.json()) as { csrfToken: string };
  return { cookie: response.headers.getSetCookie()[0]?.split(';')[0] ?? '', 'x-csrf-token': csrfToken };
}
