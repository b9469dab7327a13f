/** One connection through the front of `--hold`. It passes bytes unchanged, and the end of each direction by itself. */
import type { Socket } from 'node:net';
import type { Link } from '../../proxy/connection-gate.ts';
import { Conversation } from '../../proxy/conversation.ts';
import { dial } from './dial.ts';
import type { Backend } from './front.ts';

export interface LinkOwner {
  /** The fixed address of the program for this port. */
  readonly to: Backend['to'] | undefined;
  now(): number;
  /** The process that has the traffic. */
  backend(): Backend | undefined;
  /** Nothing has been sent, so the connection can be passed again. */
  onRefused(link: TcpLink): void;
  onClose(link: TcpLink): void;
}

export class TcpLink implements Link {
  readonly arrivedAtMs: number;
  conversation: Conversation;
  backend: Backend | undefined;
  readonly #caller: Socket;
  readonly #owner: LinkOwner;
  #program: Socket | undefined;

  /** `caller` must be paused, so that its bytes wait in the kernel. */
  constructor(caller: Socket, owner: LinkOwner) {
    this.#caller = caller;
    this.#owner = owner;
    this.arrivedAtMs = owner.now();
    this.conversation = new Conversation(this.arrivedAtMs);
    caller.on('error', () => undefined);
    caller.once('close', () => {
      // After an orderly end, the caller's last bytes may still be on their way to the program.
      if (!caller.readableEnded || !caller.writableFinished) this.#program?.destroy();
      if (this.#program?.destroyed === false) this.#program.once('close', () => owner.onClose(this));
      else owner.onClose(this);
    });
  }

  pass(onConnect?: () => void): void {
    this.backend = this.#owner.backend();
    if (this.backend === undefined) {
      this.turnAway();
      return;
    }
    const program = dial(this.#owner.to ?? this.backend.to, { allowHalfOpen: true }).setNoDelay();
    const onRefused = (): void => this.#owner.onRefused(this);
    this.#program = program;
    program.once('error', onRefused).once('connect', () => {
      this.#join(program.off('error', onRefused));
      onConnect?.();
    });
  }

  /** A reset, so that the caller cannot take a part of an answer for the whole. */
  turnAway(): void {
    if (this.#caller.writableEnded || this.#caller.destroyed) this.#caller.destroy();
    else this.#caller.resetAndDestroy();
  }

  flow(): ReturnType<Link['flow']> {
    const program = this.#program;
    if (program === undefined || program.destroyed || program.readableEnded) return 'over';
    if (program.connecting || program.writableNeedDrain || this.#caller.writableNeedDrain) return 'stalled';
    return 'flowing';
  }

  /** Whether the kernel has all that the program sent. */
  hasDelivered(): boolean {
    return this.#caller.writableFinished || this.#caller.destroyed;
  }

  finish(): void {
    if (this.#program?.connecting === false) this.#program.end();
  }

  /** Ends the connection to the program, whatever it is doing. */
  cut(): void {
    const program = this.#program;
    // The caller can still read the rest of a complete answer.
    if (program === undefined || program.destroyed || program.readableEnded) return;
    if (program.connecting) this.#owner.onRefused(this);
    else this.turnAway();
    program.destroy();
  }

  #join(program: Socket): void {
    const [caller, owner] = [this.#caller, this.#owner];
    const conversation = new Conversation(owner.now());
    this.conversation = conversation;
    program.on('data', () => conversation.hearProgram(owner.now())).pipe(caller);
    program.on('drain', () => caller.resume());
    program.on('error', () => program.readableEnded || this.turnAway());
    program.once('close', () => caller.resume().writableEnded && caller.destroySoon());
    caller.on('end', () => program.end());
    caller.on('data', (bytes: Buffer) => {
      if (!program.writable) return;
      if (!conversation.hearCaller(owner.now())) this.finish();
      else if (!program.write(bytes)) caller.pause();
    });
    caller.resume();
  }
}
