/** What the proxy has seen in requests without the secret, and a person should know. */
export class Notices {
  /** A request of the last minute had an accepted token in this unexpected place, such as another header. */
  misplaced: { readonly place: string; readonly untilMs: number } | undefined;
  /** In the last day, the proxy has refused this kind of request, which the program might have accepted. */
  declined: string | undefined;
  /** The program has accepted this kind of request, in which the proxy could not look for the secret. */
  unread: string | undefined;
  /** The program has accepted a credential of its own. */
  hasOtherLogins = false;
  #declinedUntilMs = 0;
  #placeUntilMs = 0;

  /** The first place stays while it is in use, because the agent reports each change to the hub. */
  recordMisplaced(place: string, nowMs: number): void {
    const named = nowMs > this.#placeUntilMs ? place : (this.misplaced?.place ?? place);
    this.misplaced = { place: named, untilMs: nowMs + 60_000 };
    if (named === place) this.#placeUntilMs = this.misplaced.untilMs;
  }

  recordDeclined(what: string, nowMs: number): void {
    this.declined = what;
    this.#declinedUntilMs = nowMs + 86_400_000;
  }

  expire(nowMs: number): void {
    if (nowMs > this.#declinedUntilMs) this.declined = undefined;
    if (nowMs > (this.misplaced?.untilMs ?? 0)) this.misplaced = undefined;
  }
}
