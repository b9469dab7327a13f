/** Lets cases that run side by side wait for each other, so that one kill of the agent finds each in its own state. */

export interface Seat {
  /** Resolves once each case has called this as often, or has left. `act` then runs once for all of them. */
  meet(act?: () => Promise<void>): Promise<void>;
  leave(): void;
}

export class Rendezvous {
  #seats = 0;
  #waiting = 0;
  #act: (() => Promise<void>) | undefined;
  #meeting = Promise.withResolvers<void>();

  join(): Seat {
    this.#seats += 1;
    return {
      meet: (act) => {
        const { promise } = this.#meeting;
        this.#waiting += 1;
        this.#act = act;
        this.#releaseIfComplete();
        return promise;
      },
      leave: () => {
        this.#seats -= 1;
        this.#releaseIfComplete();
      },
    };
  }

  #releaseIfComplete(): void {
    if (this.#waiting === 0 || this.#waiting < this.#seats) return;
    this.#meeting.resolve(this.#act?.());
    this.#meeting = Promise.withResolvers();
    this.#waiting = 0;
  }
}
