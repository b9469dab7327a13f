/**
 * One caller's connection through the front of `--hold`, the TCP proxy that holds connections while a program restarts.
 * The link passes bytes unchanged, and passes on the end of each direction separately.
 *
 * A link first waits for a process of the program, and is then joined to a connection to that process. Between two
 * HTTP/1 requests it can be parked: the connection to the program is closed, but the caller stays connected. Its next
 * request wakes the link, which then waits for a process again.
 */
import type { Socket } from 'node:net';
import type { Link } from '../../proxy/connection-gate.ts';
import { Conversation } from '../../proxy/conversation.ts';
import type { LingeringLink } from '../../proxy/linger.ts';
import { writeCopy } from '../../proxy/write-copy.ts';
import { dialReading } from '../system/dial.ts';
import type { Backend } from './front.ts';

/** What a link needs from its `TcpFront`. */
export interface LinkOwner {
  /** The fixed address of the program for this port. */
  readonly to: Backend['to'] | undefined;
  now(): number;
  /** Returns the process that receives the traffic, or `undefined` if there is none. */
  backend(): Backend | undefined;
  /** The program has refused the connection. Nothing has been sent, so the link can be passed again. */
  onRefused(link: TcpLink): void;
  onPark(link: TcpLink): void;
  /** A parked link needs a process again. */
  onWake(link: TcpLink): void;
  onClose(link: TcpLink): void;
}

/** Forwards bytes between one caller and the program. */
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
  /** The link will be parked as soon as the current response is complete. */
  #isMoving = false;
  #saysClose = false;
  /** The caller is paused at the start of a request that the current process must not receive. */
  #holdsRequest = false;

  /** `caller` must be paused, so that its bytes wait in the kernel. */
  constructor(caller: Socket, owner: LinkOwner) {
    this.#caller = caller;
    this.#owner = owner;
    this.arrivedAtMs = owner.now();
    this.conversation = new Conversation(this.arrivedAtMs);
    caller.on('error', () => undefined);
    caller.on('data', (bytes: Buffer) => this.#onCallerData(bytes));
    caller.on('end', () => (this.#isParked ? this.hangUp() : this.finish()));
    caller.once('close', () => {
      // After an orderly close, the caller's last bytes may still be on their way to the program.
      if (!caller.readableEnded || !caller.writableFinished) this.#program?.destroy();
      if (this.#program?.destroyed === false) this.#program.once('close', () => owner.onClose(this));
      else owner.onClose(this);
    });
  }

  /**
   * Connects to the current process, and calls `onConnect` once connected. Resets the caller if there is no process.
   */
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
      this.#onProgramData(program, bytes);
    };
    const onRefused = ({ code }: NodeJS.ErrnoException): void =>
      code === 'front_path_broken' ? this.turnAway() : this.#owner.onRefused(this);
    const program: Socket = dialReading(this.#owner.to ?? this.backend.to, read, { allowHalfOpen: true }).setNoDelay();
    this.#program = program.once('error', onRefused).once('connect', join);
  }

  /**
   * Closes the caller's connection with a reset, so that the caller cannot mistake a partial response for a whole one.
   */
  turnAway(): void {
    if (this.#caller.writableEnded || this.#caller.destroyed) this.#caller.destroy();
    else this.#caller.resetAndDestroy();
  }

  /**
   * Returns `over` if there is no open connection to the program, `stalled` while the link is connecting or waiting for
   * a slow side, and otherwise `flowing`.
   */
  flow(): ReturnType<Link['flow']> {
    const program = this.#program;
    if (program === undefined || program.destroyed || program.readableEnded) return 'over';
    if (program.connecting || program.writableNeedDrain || this.#caller.writableNeedDrain) return 'stalled';
    return 'flowing';
  }

  /** Returns whether everything that the program sent has been handed to the kernel, or the caller has gone. */
  hasDelivered(): boolean {
    return this.#caller.writableFinished || this.#caller.destroyed;
  }

  /** Closes the program's input. What the program still sends reaches the caller. */
  finish(): void {
    if (this.#isJoined) this.#program?.end();
  }

  /** Parks an HTTP/1 connection between two requests, so that its next request can go to another process. */
  move(): void {
    this.#isMoving = true;
    this.#advance();
  }

  /** Makes the next HTTP/1 response the last one on this connection. */
  sayClose(): void {
    this.#saysClose = true;
  }

  /**
   * Releases a process that is about to stop. A connection on which nothing has been sent moves to the next process,
   * regardless of its protocol. Any other connection is parked if possible, or else the program's input is closed.
   */
  leaveProcess(): void {
    const isOpenAndUnused = this.#isJoined && this.conversation.isSilent && this.#program?.writable;
    if (isOpenAndUnused && this.flow() === 'flowing') {
      this.#park();
      // Wake the link immediately, because the caller may be waiting for a greeting.
      this.#wake();
      return;
    }
    this.move();
    this.finish();
  }

  /** Closes both sides once the caller has received everything. Does nothing while the link waits for a process. */
  hangUp(): void {
    if (!this.#isJoined && !this.#isParked) return;
    this.#detach();
    this.#isParked = false;
    this.#caller.resume().destroySoon();
  }

  /** Destroys the connection to the program in any state. The caller is reset, unless the link was still connecting. */
  cut(): void {
    const program = this.#program;
    // The caller can still read the rest of a complete response.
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

  /** Forwards bytes from the caller. While the link is moving, a new request is kept for the next process. */
  #onCallerData(bytes: Buffer): void {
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

  #onProgramData(program: Socket, bytes: Buffer): void {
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

  /** Performs what was waiting for the end of a response: closing, parking, or releasing a held request. */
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
