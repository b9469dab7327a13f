/**
 * One connection through the front of `--hold`. It passes bytes unchanged, and the end of each direction by itself.
 * Between two HTTP/1 requests it can be parked: the caller stays connected, and its next request gets a new connection.
 */
import type { Socket } from 'node:net';
import type { Link } from '../../proxy/connection-gate.ts';
import { Conversation } from '../../proxy/conversation.ts';
import type { LingeringLink } from '../../proxy/linger.ts';
import { writeCopy } from '../../proxy/write-copy.ts';
import { dialReading } from '../system/dial.ts';
import type { Backend } from './front.ts';

export interface LinkOwner {
  /** The fixed address of the program for this port. */
  readonly to: Backend['to'] | undefined;
  now(): number;
  /** The process that has the traffic. */
  backend(): Backend | undefined;
  /** Nothing has been sent, so the connection can be passed again. */
  onRefused(link: TcpLink): void;
  onPark(link: TcpLink): void;
  /** A parked link needs a process again. */
  onWake(link: TcpLink): void;
  onClose(link: TcpLink): void;
}

export class TcpLink implements Link, LingeringLink {
  /** When the link last began to wait for a process. */
  arrivedAtMs: number;
  conversation: Conversation;
  backend: Backend | undefined;
  readonly #caller: Socket;
  readonly #owner: LinkOwner;
  #program: Socket | undefined;
  #isJoined = false;
  #isParked = false;
  #isMoving = false;
  #saysClose = false;
  /** The caller is paused at the start of a request that this process must not get. */
  #holdsRequest = false;

  /** `caller` must be paused, so that its bytes wait in the kernel. */
  constructor(caller: Socket, owner: LinkOwner) {
    this.#caller = caller;
    this.#owner = owner;
    this.arrivedAtMs = owner.now();
    this.conversation = new Conversation(this.arrivedAtMs);
    caller.on('error', () => undefined);
    caller.on('data', (bytes: Buffer) => this.#hearCaller(bytes));
    caller.on('end', () => (this.#isParked ? this.hangUp() : this.finish()));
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
    // The first bytes can arrive before `connect`.
    const join = (): void => {
      if (this.#isJoined || this.#program !== program) return;
      this.#join(program.off('error', onRefused));
      onConnect?.();
    };
    const read = (bytes: Buffer): void => {
      if (this.#program !== program) return;
      join();
      this.#hearProgram(program, bytes);
    };
    const onRefused = ({ code }: NodeJS.ErrnoException): void =>
      code === 'front_path_broken' ? this.turnAway() : this.#owner.onRefused(this);
    const program: Socket = dialReading(this.#owner.to ?? this.backend.to, read, { allowHalfOpen: true }).setNoDelay();
    this.#program = program.once('error', onRefused).once('connect', join);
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
    if (this.#isJoined) this.#program?.end();
  }

  move(): void {
    this.#isMoving = true;
    this.#advance();
  }

  sayClose(): void {
    this.#saysClose = true;
  }

  /** The process is about to stop. A connection on which nothing has passed can move, whatever its protocol. */
  leaveProcess(): void {
    if (this.#isJoined && this.conversation.isSilent && this.#program?.writable && this.flow() === 'flowing') {
      this.#park();
      // The caller may be waiting for a greeting.
      this.#wake();
      return;
    }
    this.move();
    this.finish();
  }

  hangUp(): void {
    if (!this.#isJoined && !this.#isParked) return;
    this.#detach();
    this.#isParked = false;
    this.#caller.resume().destroySoon();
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
    const caller = this.#caller;
    const isCurrent = (): boolean => this.#program === program;
    this.conversation = new Conversation(this.#owner.now());
    this.#isJoined = true;
    program.on('end', () => isCurrent() && caller.resume().end());
    program.on('drain', () => isCurrent() && caller.resume());
    program.on('error', () => isCurrent() && !program.readableEnded && this.turnAway());
    program.once('close', () => isCurrent() && caller.resume().writableEnded && caller.destroySoon());
    if (caller.readableEnded) program.end();
    caller.resume();
  }

  #hearCaller(bytes: Buffer): void {
    const caller = this.#caller;
    const program = this.#program;
    const { http } = this.conversation;
    if (this.#isParked) {
      caller.pause().unshift(bytes);
      this.#wake();
      return;
    }
    if (program === undefined) return;
    http.stopsRequests = this.#isMoving && this.flow() !== 'over';
    const count = http.hearCaller(bytes);
    if (count > 0) this.#send(program, count === bytes.length ? bytes : bytes.subarray(0, count));
    this.#holdsRequest = count < bytes.length;
    if (this.#holdsRequest) caller.pause().unshift(bytes.subarray(count));
    this.#advance();
  }

  #send(program: Socket, bytes: Buffer): void {
    if (!program.writable) this.conversation.http.giveUp();
    else if (!this.conversation.hearCaller(this.#owner.now())) this.finish();
    else if (!program.write(bytes)) this.#caller.pause();
  }

  #hearProgram(program: Socket, bytes: Buffer): void {
    const caller = this.#caller;
    const { http } = this.conversation;
    this.conversation.hearProgram(this.#owner.now());
    http.saysClose = this.#saysClose;
    if (!writeCopy(http.hearProgram(bytes), (copy, done) => caller.write(copy, done))) {
      program.pause();
      caller.once('drain', () => program.resume());
    }
    this.#advance();
  }

  /** Does what has been waiting for the end of a response. */
  #advance(): void {
    if (!this.#isJoined) return;
    const { state, hasSaidClose } = this.conversation.http;
    if (state === 'done' && hasSaidClose) this.hangUp();
    else if (state === 'idle' && this.#isMoving && this.flow() !== 'over') this.#park();
    else if (this.#holdsRequest && (state === 'unknown' || state === 'done')) {
      this.#holdsRequest = false;
      this.#caller.resume();
    }
  }

  #park(): void {
    this.#detach();
    this.#isParked = true;
    this.#owner.onPark(this);
    if (this.#caller.readableEnded) this.hangUp();
    else this.#caller.resume();
  }

  #wake(): void {
    this.#caller.pause();
    this.#isParked = false;
    this.arrivedAtMs = this.#owner.now();
    this.#owner.onWake(this);
  }

  #detach(): void {
    this.#program?.resume().destroySoon();
    this.#program = undefined;
    this.backend = undefined;
    this.#isJoined = false;
    this.#isMoving = false;
    this.#holdsRequest = false;
  }
}
