/** A caller's connection, and the one that it has to the program. */
import type { Address } from '../../plan.ts';
import { InFlight } from '../../proxy/in-flight.ts';
import { Uplink } from './http/uplink.ts';

interface Process {
  readonly to: Address;
}

export class Connection {
  readonly address: string;
  readonly calls: InFlight<{ end(): void }> = new InFlight();
  /** Each frees a body that the proxy has read. */
  readonly readings: Set<() => void> = new Set();
  /** Set after a hold, which would otherwise leave more idle connections than the program allows. */
  closesWhenIdle = false;
  /** The process that the uplink connects to. */
  target: Process | undefined;
  /** The fixed address of the program for the port of this connection. */
  readonly #to: Address | undefined;
  #uplink: Uplink | undefined;

  constructor(address: string, to: Address | undefined) {
    this.address = address;
    this.#to = to;
  }

  uplinkTo(target: Process): Uplink {
    if (this.#uplink !== undefined && this.target !== target) this.closeUplink();
    this.target = target;
    this.#uplink ??= new Uplink(this.#to ?? target.to);
    return this.#uplink;
  }

  /** Running requests still finish. */
  closeUplink(): void {
    this.#uplink?.close();
    this.#uplink = undefined;
    this.closesWhenIdle = false;
  }

  onCallerGone(): void {
    // A response that waits behind another one gets no `close` event of its own.
    for (const call of this.calls) call.end();
    for (const free of this.readings) free();
    this.#uplink?.destroy();
  }
}
